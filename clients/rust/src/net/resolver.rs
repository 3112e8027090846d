//! Resolves host names on threads of their own.
//!
//! A lookup cannot be cancelled. In Tokio's blocking pool, slow ones would delay other names and
//! the shutdown of the runtime. Callers share the lookup that is in flight for their name, which
//! bounds the threads. No result is cached: addresses may change.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::{Arc, Mutex};

use tokio::sync::oneshot;

use super::socket::lost;
use crate::{lock, Address, Result};

type Waiter = oneshot::Sender<Result<Vec<SocketAddr>>>;
type Lookups = BTreeMap<(String, u16), Vec<Waiter>>;

/// The lookups in flight, by host and port. They belong to a client, because the threads of a
/// process do not exist in its forked child.
#[derive(Default)]
pub struct Resolver(Arc<Mutex<Lookups>>);

impl Resolver {
    pub async fn resolve(&self, address: &Address) -> Result<Vec<SocketAddr>> {
        if let Ok(ip) = address.host.parse::<IpAddr>() {
            return Ok(vec![SocketAddr::new(ip, address.port)]);
        }
        let (sender, receiver) = oneshot::channel();
        self.join((address.host.clone(), address.port), sender)?;
        receiver.await.map_err(lost)?
    }

    fn join(&self, name: (String, u16), waiter: Waiter) -> Result<()> {
        let mut lookups = lock(&self.0);
        if let Some(waiters) = lookups.get_mut(&name) {
            waiters.retain(|each| !each.is_closed());
            waiters.push(waiter);
            return Ok(());
        }
        let (shared, key) = (self.0.clone(), name.clone());
        let look_up = move || {
            let result = key.to_socket_addrs().map(Vec::from_iter).map_err(lost);
            let waiters = lock(&shared).remove(&key);
            for waiter in waiters.into_iter().flatten() {
                // The caller may have timed out.
                let _ = waiter.send(result.clone());
            }
        };
        std::thread::Builder::new().name("nexadb-resolve".into()).spawn(look_up).map_err(lost)?;
        lookups.insert(name, vec![waiter]);
        Ok(())
    }
}
