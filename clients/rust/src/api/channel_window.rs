//! The batches of a channel that are not acknowledged yet. Each has a task. They are sent in order
//! and settle in order, so the error that ends the writer is that of the first batch that failed.

use std::collections::VecDeque;
use std::future::{poll_fn, Future};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex, OnceLock};
use std::task::Poll;
use std::time::Duration;

use serde::Deserialize;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::call::Call;
use super::scope::Scope;
use crate::exec::command::Command;
use crate::model::Channel;
use crate::net::cluster::Affinity;
use crate::net::time::Deadline;
use crate::wire::fields::Fields;
use crate::{lock, Error, ErrorKind, ReadPreference, RequestType, Result};

/// The state of a channel in a response.
#[derive(Clone, Deserialize)]
pub struct State {
    sequence: u64,
    pub source_offset: Option<String>,
    pub written: u64,
    pub rejected: u64,
}

struct Shared {
    scope: Scope,
    committed: Mutex<State>,
    failure: OnceLock<Error>,
    /// Holds new batches back until none is in flight, or each would overtake a resent one.
    has_gap: AtomicBool,
}

/// Receives a value when a batch has succeeded, and an error when it or an earlier one has failed.
type Settled = oneshot::Receiver<()>;

pub struct Window {
    shared: Arc<Shared>,
    /// The fields that all batches share.
    common: Fields,
    timeout: Duration,
    affinity: Affinity,
    sequence: u64,
    pending: VecDeque<JoinHandle<()>>,
    last: Option<Settled>,
}

impl Window {
    /// Opens the channel, and returns the node's `max_frame` too.
    pub async fn open(call: Call<Channel>, dead_letters: Option<&str>) -> Result<(Self, usize)> {
        let (scope, timeout) = (call.scope.clone(), call.command.timeout);
        let mut common = call.command.fields.clone();
        let Channel { owner, source_offset, written, rejected, .. } = call.send().await?;
        common.set("owner", &owner.ok_or_else(|| Error::protocol("a response lacks owner"))?);
        common.set_some("dead_letters", dead_letters);
        let router = &scope.executor.router;
        let cluster = &router.site(router.owner(router.database_of(&common))).cluster;
        let route = cluster.select(ReadPreference::Primary, Deadline::after(timeout)).await?;
        let committed = Mutex::new(State { sequence: 0, source_offset, written, rejected });
        let (failure, has_gap, affinity, pending) = Default::default();
        let shared = Arc::new(Shared { scope, committed, failure, has_gap });
        let window = Self { shared, common, timeout, affinity, sequence: 0, pending, last: None };
        Ok((window, route.connection.greeting.framing.max_frame))
    }

    pub fn committed(&self) -> State {
        lock(&self.shared.committed).clone()
    }

    pub fn is_idle(&self) -> bool {
        self.pending.iter().all(JoinHandle::is_finished)
    }

    /// Returns the error that has ended the writer.
    pub fn check(&self) -> Result<()> {
        self.shared.failure.get().map_or(Ok(()), |error| Err(error.clone()))
    }

    pub fn end(&self, error: Error) {
        self.shared.failure.get_or_init(|| error);
    }

    /// Waits until at most `count` batches are in flight.
    pub async fn wait(&mut self, count: usize) -> Result<()> {
        while self.pending.len() > if self.shared.has_gap.load(SeqCst) { 0 } else { count } {
            if let Err(error) = (&mut self.pending[0]).await {
                self.end(Error::new(ErrorKind::UnknownOutcome, error));
            }
            self.pending.pop_front();
        }
        if self.pending.is_empty() {
            self.shared.has_gap.store(false, SeqCst);
        }
        self.check()
    }

    /// Sends the next batch. It never waits, so it cannot be cancelled.
    pub async fn push(&mut self, offset: &str, fill: impl FnOnce(&mut Fields)) {
        self.sequence += 1;
        let mut command = Command::new(RequestType::ChannelWrite, self.timeout);
        command.affinity = Some(self.affinity.clone());
        command.fields = self.common.clone();
        command.fields.set("sequence", &self.sequence);
        command.fields.set("source_offset", offset);
        fill(&mut command.fields);
        let (succeeded, settled) = oneshot::channel();
        let previous = self.last.replace(settled).filter(|_| !self.pending.is_empty());
        let mut task = Box::pin(self.shared.clone().commit(command, previous, succeeded));
        // The first poll queues the request. Tasks would do that in any order.
        if poll_fn(|cx| Poll::Ready(task.as_mut().poll(cx))).await.is_pending() {
            self.pending.push_back(tokio::spawn(task));
        }
    }
}

impl Drop for Window {
    fn drop(&mut self) {
        self.pending.iter().for_each(JoinHandle::abort);
    }
}

impl Shared {
    /// `previous` is `None` only if all earlier batches are acknowledged.
    async fn commit(
        self: Arc<Self>,
        command: Command,
        previous: Option<Settled>,
        succeeded: oneshot::Sender<()>,
    ) {
        let result = match previous {
            None => self.attempt(&command).await,
            Some(previous) => {
                let first = async {
                    let result = self.attempt(&command).await;
                    self.has_gap.fetch_or(is_gap(&result), SeqCst);
                    Ok(result)
                };
                // The failure of an earlier batch cancels this one.
                match tokio::try_join!(first, previous) {
                    Ok((result, ())) if is_gap(&result) => self.attempt(&command).await,
                    Ok((result, ())) => result,
                    Err(_) => return,
                }
            }
        };
        match result {
            Ok(state) => {
                let mut committed = lock(&self.committed);
                if state.sequence > committed.sequence {
                    *committed = state;
                }
                let _ = succeeded.send(());
            }
            Err(error) => drop(self.failure.set(explain(error))),
        }
    }

    async fn attempt(&self, command: &Command) -> Result<State> {
        self.scope.execute(command, Deadline::after(command.timeout)).await?.frames[0].decode()
    }
}

fn is_gap(result: &Result<State>) -> bool {
    result.as_ref().is_err_and(|error| error.kind() == ErrorKind::ChannelGap)
}

fn explain(error: Error) -> Error {
    if error.kind() != ErrorKind::ChannelGap {
        return error;
    }
    let context =
        "a failover rolled back acknowledged batches, so the channel must be opened again";
    let details = error.details().clone();
    error.wrap(ErrorKind::ChannelGap, context, details)
}
