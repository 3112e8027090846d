//! Keeps the topology current and selects nodes ("Failover" in `clients/conformance/README.md`).
//!
//! Each node has a monitor task that connects and polls STATUS: rarely while all is well, and every
//! 100 ms while an operation waits for a node. One more task watches for silent connections, and
//! has the leader polled while the client is in use.

use std::pin::pin;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout, Instant};

use super::connection::Connection;
use super::socket::{lost, Connector, Socket};
use super::time::{backoff, Deadline};
pub use super::topology::Route;
use super::topology::{Node, Role, Status, Topology};
use crate::wire::fields::Fields;
use crate::{lock, Address, Error, ErrorKind, Options, ReadPreference, RequestType, Result};

const PROBE_INTERVAL_MIN: Duration = Duration::from_millis(100);
const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// If the only known member fails before the client has heard of a second, it finds no leader.
const POLL_INTERVAL_ALONE: Duration = Duration::from_millis(500);
/// For the leader while the client is in use, because a deposed leader still serves reads.
const POLL_INTERVAL_IN_USE: Duration = Duration::from_secs(1);
const RECONNECT_INTERVAL: Duration = Duration::from_secs(1);
const TICK: Duration = Duration::from_millis(250);
/// Ticks of silence after which the other nodes are asked for the leader, a replaced leader is
/// disconnected, and any node is disconnected.
const SUSPECT_TICKS: u32 = 8;
const REPLACED_TICKS: u32 = 12;
const LOST_TICKS: u32 = 40;
/// Bounds what a faulty member list can make the client connect to.
const NODES_MAX: usize = 256;
/// Bounds the connections to a node beyond its pool.
const OVERFLOW_MAX: usize = 64;
/// The limit of extra round-trip samples of a node.
const RESAMPLES_MAX: u32 = 20;

/// The connection that several commands share while it is usable.
pub type Affinity = Arc<Mutex<Weak<Connection>>>;

pub struct Cluster {
    pub options: Options,
    connector: Arc<Connector>,
    runtime: Handle,
    topology: Mutex<Topology>,
    changed: Notify,
}

impl Cluster {
    pub fn start(options: Options) -> Result<Arc<Self>> {
        let runtime = Handle::try_current().map_err(Error::configuration)?;
        let connector = Arc::new(Connector::new(&options)?);
        Ok(Self::start_with(options, connector, runtime))
    }

    /// Starts another cluster with the same credentials, options and runtime.
    pub fn start_another(&self, hosts: Vec<Address>) -> Arc<Self> {
        let options = Options { hosts, ..self.options.clone() };
        Self::start_with(options, self.connector.clone(), self.runtime.clone())
    }

    fn start_with(options: Options, connector: Arc<Connector>, runtime: Handle) -> Arc<Self> {
        let (topology, changed) = Default::default();
        let cluster = Arc::new(Self { options, connector, runtime, topology, changed });
        for address in &cluster.options.hosts {
            cluster.discover(&mut lock(&cluster.topology), address, false);
        }
        cluster.runtime.spawn(cluster.clone().watch_silence());
        cluster
    }

    /// Returns whether one of the addresses is of this cluster, and then adds the others.
    pub fn claim(self: &Arc<Self>, addresses: &[Address]) -> bool {
        let mut topology = lock(&self.topology);
        let is_own = addresses.iter().any(|address| topology.node(address).is_some());
        if is_own {
            addresses.iter().for_each(|address| self.discover(&mut topology, address, false));
        }
        is_own
    }

    /// The id of the cluster or of its only node, if a connection has reported it.
    pub fn id(&self) -> Option<String> {
        let topology = lock(&self.topology);
        topology.nodes.iter().find_map(|node| match node.status.as_ref().ok()? {
            status if status.role != Role::Single => status.cluster_id.clone(),
            _ => {
                node.least_loaded(usize::MAX)?.1.greeting.fields["node_id"].as_str().map(Into::into)
            }
        })
    }

    pub fn close(&self) {
        let mut topology = lock(&self.topology);
        topology.is_closed = true;
        for node in topology.nodes.drain(..) {
            node.monitor.abort();
            node.connections.iter().for_each(|connection| connection.close(Error::closed()));
        }
        self.changed.notify_waiters();
    }

    pub fn is_closed(&self) -> bool {
        lock(&self.topology).is_closed
    }

    /// Completes when the client is closed.
    pub async fn closed(&self) {
        loop {
            let changed = self.changed.notified();
            if self.is_closed() {
                return;
            }
            changed.await;
        }
    }

    pub async fn select(&self, preference: ReadPreference, deadline: Deadline) -> Result<Route> {
        {
            let mut topology = lock(&self.topology);
            topology.is_in_use = true;
            topology.uses_replicas |= preference != ReadPreference::Primary;
            if let Some(route) = topology.choose(preference, self.options.local_threshold) {
                return Ok(route);
            }
        }
        // Boxing the rare paths keeps the future of every request small.
        Box::pin(self.wait_for_route(preference, deadline)).await
    }

    async fn wait_for_route(
        &self,
        preference: ReadPreference,
        deadline: Deadline,
    ) -> Result<Route> {
        let (started, limit) =
            (Instant::now(), Deadline::after(self.options.server_selection_timeout));
        loop {
            let changed = self.changed.notified();
            {
                let topology = lock(&self.topology);
                if let Some(route) = topology.choose(preference, self.options.local_threshold) {
                    return Ok(route);
                } else if topology.is_closed {
                    return Err(Error::closed());
                } else if let Some(error) = topology.refused_login(started) {
                    return Err(error);
                } else if limit.min(deadline).has_passed() {
                    let kind = if limit.has_passed() {
                        ErrorKind::ServerSelection
                    } else {
                        ErrorKind::Timeout
                    };
                    let (waited, nodes) = (started.elapsed(), topology.describe());
                    let message = format!("no {preference:?} node after {waited:.1?}: {nodes}");
                    return Err(Error::new(kind, message));
                }
                let candidates = topology.nodes.iter().filter(|node| !node.is_replica);
                candidates.for_each(|node| node.wake.notify_one());
            }
            let remaining = limit.min(deadline).remaining().unwrap_or(Duration::MAX);
            let _ = timeout(remaining.min(PROBE_INTERVAL_MIN), changed).await;
        }
    }

    /// A known node that is not in `asked`, a usable one first.
    pub fn other_than(&self, asked: &[Address]) -> Option<Address> {
        let topology = lock(&self.topology);
        let usable = topology.nodes.iter().filter(|node| node.status.is_ok());
        let nodes = usable.chain(&topology.nodes).map(|node| &*node.address);
        nodes.chain(&topology.replicas).find(|address| !asked.contains(address)).cloned()
    }

    /// Moves `route` to its node's least loaded connection, which may be an overflow connection.
    pub fn reroute_to_least_loaded(&self, route: &mut Route) {
        let mut topology = lock(&self.topology);
        let node = topology.node(&route.address);
        if let Some((_, connection)) = node.and_then(|node| node.least_loaded(usize::MAX)) {
            route.connection = connection.clone();
        }
    }

    /// Moves `route` to the connection of `affinity` if its node has that, or else replaces it.
    pub fn reroute_by(&self, affinity: &Affinity, route: &mut Route) {
        let (open, mut usual) = (self.open_connections(&route.address), lock(affinity));
        match open.into_iter().find(|connection| Arc::as_ptr(connection) == usual.as_ptr()) {
            Some(connection) => route.connection = connection,
            None => *usual = Arc::downgrade(&route.connection),
        }
    }

    /// Opens another connection in the background, unless the limit is reached.
    pub fn overflow(self: &Arc<Self>, route: &Route) {
        let mut topology = lock(&self.topology);
        let Some(node) = topology.node(&route.address) else { return };
        if node.is_overflow_blocked || node.connections.len() >= node.pool_size + OVERFLOW_MAX {
            return;
        }
        node.is_overflow_blocked = true;
        let (cluster, address) = (self.clone(), route.address.clone());
        let beside = route.connection.clone();
        self.runtime.spawn(async move {
            let error = cluster.add_connection(&address, &beside).await.err();
            if let Some(node) = lock(&cluster.topology).node(&address) {
                // Nodes count failed logins.
                node.is_overflow_blocked =
                    error.is_some_and(|error| error.kind() == ErrorKind::Authentication);
            }
        });
    }

    /// Opens a socket, unless the address leads outside the pinned cluster.
    pub async fn connect(&self, address: &Address) -> Result<Socket> {
        let socket = self.connector.connect(address).await?;
        let fields = &socket.greeting.fields;
        let role = Role::new(fields["role_in_cluster"].as_str());
        lock(&self.topology).identity.check(address, role, fields["cluster_id"].as_str())?;
        Ok(socket)
    }

    /// Stops using a node until its next probe, because `error` says that its role has changed.
    pub fn suspect(self: &Arc<Self>, address: &Address, error: &Error) {
        let mut topology = lock(&self.topology);
        if let Some(node) = topology.node(address) {
            node.status = Err(error.clone());
        }
        if let Some(leader) = error.details()["leader"].as_str().and_then(|text| text.parse().ok())
        {
            self.discover(&mut topology, &leader, false);
        }
        drop(topology);
        self.probe_soon();
    }

    pub fn probe_soon(&self) {
        lock(&self.topology).nodes.iter().for_each(Node::probe_unless_refused);
    }

    fn discover(self: &Arc<Self>, topology: &mut Topology, address: &Address, is_replica: bool) {
        if let Some(node) = topology.node(address) {
            (node.is_replica, node.is_draining) = (node.is_replica && is_replica, false);
            return;
        } else if topology.is_closed || topology.nodes.len() >= NODES_MAX {
            return;
        }
        let (address, wake) = (Arc::new(address.clone()), Arc::new(Notify::new()));
        topology.nodes.push(Node {
            monitor: self.runtime.spawn(self.clone().monitor(address.clone(), wake.clone())),
            address,
            connections: Vec::new(),
            pool_size: self.options.pool_size,
            is_overflow_blocked: false,
            status: Err(Error::new(ErrorKind::Connection, "no response yet")),
            is_replica,
            is_draining: false,
            round_trip: Duration::ZERO,
            added_at: Instant::now(),
            probed_at: None,
            wake,
        });
    }

    /// Adds the listed read replicas, and drops the others.
    fn update_replicas(self: &Arc<Self>, topology: &mut Topology) {
        if !topology.uses_replicas {
            return;
        }
        topology.nodes.iter_mut().for_each(|node| node.is_draining = node.is_replica);
        for address in topology.replicas.clone() {
            self.discover(topology, &address, true);
        }
        topology.nodes.retain(|node| {
            let is_gone =
                node.is_draining && node.connections.iter().all(|it| it.load() <= Some(0));
            if is_gone {
                node.monitor.abort();
                node.connections.iter().for_each(|it| it.close(lost("no longer a read replica")));
            }
            !is_gone
        });
    }

    async fn monitor(self: Arc<Self>, address: Arc<Address>, wake: Arc<Notify>) {
        let (mut failures, mut refused_beside) = (0, Weak::new());
        let mut resamples = 0;
        loop {
            let result = self.probe(&address).await;
            failures = if result.is_ok() { 0 } else { failures + 1 };
            let interval = match &result {
                // The first samples compete with other handshakes, and could exclude a near node.
                Ok((status, sample))
                    if status.peers.len() > 1
                        && *sample > self.options.local_threshold
                        && resamples < RESAMPLES_MAX =>
                {
                    resamples += 1;
                    PROBE_INTERVAL_MIN
                }
                Ok((status, _)) if status.peers.len() > 1 => POLL_INTERVAL,
                Ok(_) => POLL_INTERVAL_ALONE,
                // Nodes count failed logins, so only an operation repeats one.
                Err(error) if error.kind() == ErrorKind::Authentication => Duration::MAX,
                Err(_) => RECONNECT_INTERVAL,
            };
            if interval == Duration::MAX {
                // Operations that asked for a probe meanwhile get this result.
                pin!(wake.notified()).enable();
            }
            if !self.record(&address, result, failures) {
                return;
            }
            if failures == 0 {
                self.fill_pool(&address, &mut refused_beside).await;
            }
            sleep(PROBE_INTERVAL_MIN.max(backoff(failures, 40, 500))).await;
            let _ = timeout(interval - PROBE_INTERVAL_MIN, wake.notified()).await;
        }
    }

    /// Returns the node's status and the round-trip time.
    async fn probe(&self, address: &Address) -> Result<(Status, Duration)> {
        if let Some(connection) = self.open_connections(address).first() {
            match self.status(connection).await {
                // The first user was created after this login, or the node has restarted.
                Err(error)
                    if matches!(
                        error.kind(),
                        ErrorKind::Authentication | ErrorKind::Connection
                    ) =>
                {
                    connection.retire(lost(error));
                }
                result => return result,
            }
        }
        let connection = Connection::spawn(self.connect(address).await?);
        self.adopt(address, &connection);
        self.status(&connection).await
    }

    async fn status(&self, connection: &Arc<Connection>) -> Result<(Status, Duration)> {
        let (started, deadline) = (Instant::now(), Deadline::after(self.options.connect_timeout));
        let frames = deadline
            .limit(pin!(connection.request(RequestType::Status, &Fields::default())?))
            .await?;
        Ok((Status::new(&frames[0].decode()?, &connection.greeting.fields), started.elapsed()))
    }

    /// After a refused login the pool stays as it is while `refused_beside`, its first connection,
    /// is open.
    async fn fill_pool(&self, address: &Address, refused_beside: &mut Weak<Connection>) {
        let open = self.open_connections(address);
        let first = open.first().filter(|first| Arc::as_ptr(first) != refused_beside.as_ptr());
        let Some(first) = first else { return };
        for _ in open.len()..self.options.pool_size {
            if let Err(error) = self.add_connection(address, first).await {
                if error.kind() == ErrorKind::Authentication {
                    log::warn!("cannot add a connection to {address}: {error}");
                    *refused_beside = Arc::downgrade(first);
                }
                return;
            }
        }
    }

    async fn add_connection(&self, address: &Address, beside: &Connection) -> Result<()> {
        let socket = self.connect(address).await?;
        // Behind a load balancer, another connection may lead to another node.
        if socket.greeting.fields["node_id"] != beside.greeting.fields["node_id"] {
            return Err(lost("the address leads to another node"));
        }
        self.adopt(address, &Connection::spawn(socket));
        Ok(())
    }

    fn open_connections(&self, address: &Address) -> Vec<Arc<Connection>> {
        let mut topology = lock(&self.topology);
        let Some(node) = topology.node(address) else { return Vec::new() };
        node.connections.retain(|connection| connection.load().is_some());
        if node.connections.is_empty() && node.status.is_ok() {
            node.status = Err(lost("reconnecting"));
        }
        node.connections.clone()
    }

    fn adopt(&self, address: &Address, connection: &Arc<Connection>) {
        match lock(&self.topology).node(address) {
            Some(node) => node.connections.push(connection.clone()),
            None => connection.close(Error::closed()),
        }
    }

    /// Stores the result of a probe. Returns `false` if the node is no longer of interest.
    fn record(
        self: &Arc<Self>,
        address: &Address,
        result: Result<(Status, Duration)>,
        failures: u32,
    ) -> bool {
        let mut topology = lock(&self.topology);
        if let (Err(error), 1) = (&result, failures) {
            log::debug!("cannot use {address}: {error}");
        }
        let is_gone =
            failures > 3 && !self.options.hosts.contains(address) && !topology.is_member(address);
        let Some(node) = topology.node(address) else { return false };
        if is_gone && !node.is_replica {
            node.connections.iter().for_each(|connection| connection.close(lost("not a member")));
            topology.nodes.retain(|node| *node.address != *address);
            return false;
        }
        node.probed_at = Some(Instant::now());
        node.status = result.map(|(status, sample)| {
            let load = node.connections.iter().filter_map(|each| each.load()).sum();
            node.round_trip = super::topology::next_round_trip(node.round_trip, sample, load);
            status
        });
        topology.settle(&self.options.hosts);
        self.learn(&mut topology, address);
        self.changed.notify_waiters();
        true
    }

    /// Follows the addresses in the latest status of a node.
    fn learn(self: &Arc<Self>, topology: &mut Topology, address: &Address) {
        let is_best_source = topology.leader().is_none_or(|node| *node.address == *address);
        let Some(node) = topology.node(address) else { return };
        let Ok(status) = &node.status else { return };
        if node.is_replica && status.role != Role::Leader {
            return;
        }
        let (peers, replicas) = (status.peers.clone(), status.replicas.clone());
        peers.iter().for_each(|peer| self.discover(topology, peer, false));
        if is_best_source {
            topology.replicas = replicas;
            self.update_replicas(topology);
        }
    }

    async fn watch_silence(self: Arc<Self>) {
        while timeout(TICK, self.closed()).await.is_err() {
            let mut topology = lock(&self.topology);
            self.update_replicas(&mut topology);
            let is_due = |at: Instant| at.elapsed() > POLL_INTERVAL_IN_USE - TICK / 2;
            let leader = topology.leader().filter(|node| node.probed_at.is_some_and(is_due));
            if let Some(node) = leader.filter(|_| topology.is_in_use) {
                node.wake.notify_one();
                topology.is_in_use = false;
            }
            let newest_epoch = topology.leader().and_then(Node::leading_epoch);
            for node in &topology.nodes {
                let is_replaced =
                    node.leading_epoch().is_some_and(|epoch| Some(epoch) < newest_epoch);
                for connection in &node.connections {
                    let ticks = connection.tick();
                    if connection.load().is_none() {
                        node.probe_unless_refused();
                    } else if ticks >= if is_replaced { REPLACED_TICKS } else { LOST_TICKS } {
                        connection.close(lost("the node does not respond"));
                    } else if ticks >= SUSPECT_TICKS && node.leading_epoch().is_some() {
                        topology.nodes.iter().for_each(|node| node.wake.notify_one());
                    }
                }
            }
        }
    }
}
