//! Has a site for each cluster, and remembers which one owns a moved database ("Moved databases" in
//! `docs/reference/protocol.md`).

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, RwLock};
use std::time::Duration;

use super::session::Session;
use crate::net::cluster::Cluster;
use crate::net::time::{backoff, Deadline};
use crate::wire::fields::Fields;
use crate::{lock, Address, Error, ErrorKind, Options, Position, Result};

const SITES_MAX: usize = 256;
const DATABASES_MAX: usize = 100_000;
const ADDRESSES_MAX: usize = 64;

/// The index of a site, which lives as long as its client.
pub type SiteId = usize;
/// The configured cluster, which is asked for every database without a known owner.
pub const HOME: SiteId = 0;

/// A cluster, and the positions that have a meaning only there.
pub struct Site {
    pub cluster: Arc<Cluster>,
    pub session: Mutex<Session>,
    /// Counts the operations that found no node. Each voids what was known about its databases.
    outages: AtomicU32,
}

impl Site {
    fn new(cluster: Arc<Cluster>) -> Self {
        Self { cluster, session: Mutex::default(), outages: AtomicU32::new(0) }
    }
}

/// The latest redirect for a database.
#[derive(Clone, Copy)]
struct Owner {
    site: SiteId,
    generation: u64,
    outages: u32,
}

type Owners = HashMap<Box<str>, Owner>;

pub struct Router {
    pub home: Site,
    /// Filled in order, under the write lock of `owners`.
    others: Box<[OnceLock<Box<Site>>]>,
    owners: RwLock<Owners>,
    has_moves: AtomicBool,
}

/// Where a MOVED leads.
pub struct Redirect {
    pub site: SiteId,
    /// A later move is known, which a follower there may not have seen yet.
    pub is_outdated: bool,
}

/// The cluster that refused a request with MOVED.
#[derive(Clone, Copy)]
pub struct Refuser {
    pub site: SiteId,
    /// The cluster that had redirected the request to it.
    pub sent_by: Option<SiteId>,
}

impl Router {
    pub fn new(options: Options) -> Result<Self> {
        let home = Site::new(Cluster::start(options)?);
        let others = (1..SITES_MAX).map(|_| OnceLock::new()).collect();
        Ok(Self { home, others, owners: RwLock::default(), has_moves: AtomicBool::new(false) })
    }

    pub fn site(&self, id: SiteId) -> &Site {
        let other = id.checked_sub(1).and_then(|index| self.others[index].get());
        other.map_or(&self.home, |site| site)
    }

    fn sites(&self) -> impl Iterator<Item = &Site> {
        let others = self.others.iter().map_while(OnceLock::get).map(|site| &**site);
        std::iter::once(&self.home).chain(others)
    }

    pub fn close(&self) {
        let _no_new_site = self.owners.write();
        self.sites().for_each(|site| site.cluster.close());
    }

    pub fn has_moves(&self) -> bool {
        self.has_moves.load(Relaxed)
    }

    pub fn default_database(&self) -> &str {
        self.home.cluster.options.database.as_deref().unwrap_or("default")
    }

    /// The database that a request names or defaults to.
    pub fn database_of<'a>(&'a self, fields: &'a Fields) -> &'a str {
        fields.text("database").unwrap_or_else(|| self.default_database())
    }

    /// The cluster to ask for a database.
    pub fn owner(&self, database: &str) -> SiteId {
        if !self.has_moves() {
            return HOME;
        }
        let owners = self.owners.read().unwrap_or_else(PoisonError::into_inner);
        self.known(&owners, database).map_or(HOME, |owner| owner.site)
    }

    /// The cluster to which the positions of the public API belong.
    pub fn default_site(&self) -> SiteId {
        self.owner(self.default_database())
    }

    /// Whether two sites are one cluster. A redirect may name a known cluster by other addresses,
    /// such as `127.0.0.1` for `localhost`.
    pub fn is_same(&self, left: SiteId, right: SiteId) -> bool {
        let id = |site| self.site(site).cluster.id();
        left == right || id(left).is_some_and(|left| Some(left) == id(right))
    }

    fn known(&self, owners: &Owners, database: &str) -> Option<Owner> {
        let owner = owners.get(database).copied();
        owner.filter(|owner| owner.outages == self.site(owner.site).outages.load(Relaxed))
    }

    /// Forgets the databases of a cluster in which no node was found.
    pub fn forget(&self, site: SiteId) {
        if site != HOME {
            self.site(site).outages.fetch_add(1, Relaxed);
        }
    }

    /// Learns from a MOVED. An outdated one changes no owner, or reads could return to a stale
    /// copy. But the supposed owner itself is believed unless the redirects go in a circle, because
    /// the name may stand for a new database by now. `from` is `None` if the node may lag.
    pub fn follow(&self, moved: &Error, from: Option<Refuser>) -> Result<Redirect> {
        let details = moved.details();
        let listed = details["cluster"].as_array().unwrap_or_default().iter().take(ADDRESSES_MAX);
        let addresses: Vec<Address> = listed.filter_map(|it| it.as_str()?.parse().ok()).collect();
        let Some(database) = details["database"].as_str().filter(|_| !addresses.is_empty()) else {
            return Err(Error::protocol(format_args!("a redirect lacks its target: {moved}")));
        };
        let mut owners = self.owners.write().unwrap_or_else(PoisonError::into_inner);
        let site = self.site_at(addresses)?;
        if let (Some(epoch), Some(lsn)) = (details["epoch"].as_u64(), details["lsn"].as_u64()) {
            lock(&self.site(site).session).require(Position { epoch, lsn });
        }
        let generation = details["generation"].as_u64().unwrap_or(0);
        let known = self.known(&owners, database);
        let believed = from.filter(|from| from.sent_by != Some(site)).map(|from| from.site);
        if details["history"].as_bool() == Some(true) {
            return Ok(Redirect { site, is_outdated: false });
        } else if known.is_some_and(|it| generation < it.generation && believed != Some(it.site)) {
            return Ok(Redirect { site, is_outdated: true });
        }
        let former = known.map_or(HOME, |known| known.site);
        if former != site && database == self.default_database() {
            // Another client may have known of the move, and its position be one of either cluster.
            let had_given = lock(&self.site(former).session).drop_given();
            lock(&self.site(site).session).needs_leader |= had_given;
        }
        if owners.len() >= DATABASES_MAX && !owners.contains_key(database) {
            // One redirect restores an entry. Dropping many keeps the cost of this scan low.
            let mut index = 0;
            owners.retain(|_, _| {
                index += 1;
                index % 16 != 0
            });
        }
        let outages = self.site(site).outages.load(Relaxed);
        owners.insert(database.into(), Owner { site, generation, outages });
        self.has_moves.store(true, Relaxed);
        Ok(Redirect { site, is_outdated: false })
    }

    /// The site that has one of the addresses, or a new one. Needs the write lock of `owners`.
    fn site_at(&self, addresses: Vec<Address>) -> Result<SiteId> {
        if self.home.cluster.is_closed() {
            return Err(Error::closed());
        } else if let Some(site) = self.sites().position(|site| site.cluster.claim(&addresses)) {
            return Ok(site);
        }
        let count = self.sites().count();
        let slot = self.others.get(count - 1).ok_or_else(|| {
            let message = format!("a client can use at most {SITES_MAX} clusters");
            Error::with_code("UNSUPPORTED", message)
        })?;
        slot.get_or_init(|| Box::new(Site::new(self.home.cluster.start_another(addresses))));
        Ok(count)
    }
}

/// The redirects of one operation.
#[derive(Default)]
pub struct Moves {
    pub count: u32,
    last: Option<Error>,
}

impl Moves {
    /// Returns the pause before a redirect is followed, or the redirect if the time is over.
    pub fn pause_after(&mut self, moved: Error, deadline: Deadline) -> Result<Duration> {
        let pause = if self.count == 0 { Duration::ZERO } else { backoff(self.count, 10, 250) };
        (self.count, self.last) = (self.count.saturating_add(1), Some(moved.clone()));
        deadline.allows(pause).then_some(pause).ok_or(moved)
    }

    /// Replaces the client's timeout by the last redirect if they went in a circle.
    pub fn conclude(&self, error: Error) -> Error {
        let is_over = error.kind() == ErrorKind::Timeout && error.code().is_none();
        self.last.clone().filter(|_| is_over && self.count > 1).unwrap_or(error)
    }
}

pub fn spans_clusters(what: &str, first: &str, second: &str) -> Error {
    let databases = format!("the databases {first:?} and {second:?} are on different ones");
    Error::with_code("UNSUPPORTED", format_args!("{what} cannot span clusters: {databases}"))
}
