//! What is known about the nodes, and the choice of one for a request. Does no I/O.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::connection::Connection;
use super::identity::ClusterIdentity;
use super::time::random;
use crate::{Address, Document, Error, ErrorKind, ReadPreference, Value};

/// How long a read waits for the first contact with a node that it might prefer.
const FIRST_CONTACT: Duration = Duration::from_secs(1);
const REPLICAS_MAX: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Role {
    /// A node without a cluster.
    Single,
    Leader,
    Follower,
}

impl Role {
    pub fn new(name: Option<&str>) -> Self {
        match name {
            Some("single") | None => Self::Single,
            Some("leader") => Self::Leader,
            Some(_) => Self::Follower,
        }
    }
}

/// What a node reports about itself and its cluster.
pub struct Status {
    pub role: Role,
    pub epoch: u64,
    /// The members, and the leader if it is not one of them.
    pub peers: Vec<Address>,
    pub replicas: Vec<Address>,
    /// The `cluster_id` that CONNECT would return now.
    pub cluster_id: Option<String>,
}

impl Status {
    /// Reads a STATUS response. The greeting supplies what it lacks.
    pub fn new(status: &Document, greeting: &Document) -> Self {
        let role =
            Role::new(status["role_in_cluster"].as_str().or(greeting["role_in_cluster"].as_str()));
        let replication = &status["replication"];
        let members = replication["members"].as_array().unwrap_or_default();
        let leader = (role == Role::Follower).then(|| &replication["leader"]);
        let peers = members.iter().map(|member| &member["address"]).chain(leader);
        let replicas = replication["replicas"].as_array().unwrap_or_default().iter();
        let parse = |address: &Value| address.as_str()?.parse().ok();
        let epoch = replication["epoch"].as_u64().or(greeting["epoch"].as_u64()).unwrap_or(0);
        // An id is tentative in epoch 0.
        let has_id = epoch > 0 && greeting.get("cluster_id").is_some();
        let id =
            replication["cluster_id"].as_str().filter(|id| has_id && id.contains(|c| c != '0'));
        Self {
            role,
            epoch,
            peers: peers.filter_map(parse).collect(),
            replicas: replicas.filter_map(|it| parse(&it["address"])).take(REPLICAS_MAX).collect(),
            cluster_id: id.map(String::from),
        }
    }
}

pub struct Node {
    pub address: Arc<Address>,
    /// The first `pool_size` open ones serve any request. The others are overflow connections.
    pub connections: Vec<Arc<Connection>>,
    pub pool_size: usize,
    /// Set while an overflow connection is being opened, and after its login was refused.
    pub is_overflow_blocked: bool,
    /// The result of the last probe. A node is used only while this is `Ok`.
    pub status: Result<Status, Error>,
    /// Known only from the list of read replicas. No operation waits for it.
    pub is_replica: bool,
    /// A replica that is no longer listed. It is removed when its requests have finished.
    pub is_draining: bool,
    pub round_trip: Duration,
    pub added_at: Instant,
    pub probed_at: Option<Instant>,
    /// Asks the node's monitor for a probe.
    pub wake: Arc<Notify>,
    pub monitor: JoinHandle<()>,
}

impl Node {
    pub fn role(&self) -> Option<Role> {
        self.status.as_ref().ok().map(|status| status.role)
    }

    /// The node's epoch, if it last reported that it leads.
    pub fn leading_epoch(&self) -> Option<u64> {
        let status = self.status.as_ref().ok()?;
        (status.role != Role::Follower).then_some(status.epoch)
    }

    /// Asks for a probe that no operation waits for, which must not repeat a refused login.
    pub fn probe_unless_refused(&self) {
        if !self.status.as_ref().is_err_and(|error| error.kind() == ErrorKind::Authentication) {
            self.wake.notify_one();
        }
    }

    /// Of the first `count` open connections, that with the fewest waiters, and their number.
    pub fn least_loaded(&self, count: usize) -> Option<(usize, &Arc<Connection>)> {
        let open = self.connections.iter().filter_map(|each| Some((each.load()?, each)));
        open.take(count).min_by_key(|(load, _)| *load)
    }

    fn route(&self) -> Option<Route> {
        let is_clustered = self.role()? != Role::Single;
        let connection = self.least_loaded(self.pool_size)?.1.clone();
        Some(Route { address: self.address.clone(), connection, is_clustered })
    }
}

/// The node and connection for an attempt.
pub struct Route {
    pub address: Arc<Address>,
    pub connection: Arc<Connection>,
    pub is_clustered: bool,
}

#[derive(Default)]
pub struct Topology {
    pub nodes: Vec<Node>,
    pub identity: ClusterIdentity,
    /// The latest list of read replicas. They are in `nodes` only once a read may use them.
    pub replicas: Vec<Address>,
    pub uses_replicas: bool,
    /// Whether an operation has looked for a node since the leader's role was polled.
    pub is_in_use: bool,
    pub is_closed: bool,
}

impl Topology {
    pub fn node(&mut self, address: &Address) -> Option<&mut Node> {
        self.nodes.iter_mut().find(|node| *node.address == *address)
    }

    /// Pins the cluster id if the seeds have had their time, and disables the nodes that differ.
    pub fn settle(&mut self, seeds: &[Address]) {
        self.identity.settle(&self.nodes, seeds, Instant::now());
        for node in &mut self.nodes {
            let Ok(status) = &node.status else { continue };
            let id = status.cluster_id.as_deref();
            if let Err(error) = self.identity.check(&node.address, status.role, id) {
                node.connections.iter().for_each(|connection| connection.close(error.clone()));
                node.connections.clear();
                node.status = Err(error);
            }
        }
    }

    /// The node that leads in the newest epoch.
    pub fn leader(&self) -> Option<&Node> {
        let leading = self.nodes.iter().filter(|node| node.leading_epoch().is_some());
        // Of several addresses for one node, the configured one comes first and wins.
        leading.rev().max_by_key(|node| node.leading_epoch())
    }

    pub fn choose(&self, preference: ReadPreference, threshold: Duration) -> Option<Route> {
        if !self.identity.is_settled {
            return None;
        }
        let leader = || self.leader()?.route();
        let any = || self.nearest(threshold, |_| true);
        let follower = || self.nearest(threshold, |role| role != Role::Leader);
        let is_new = |node: &Node| {
            node.probed_at.is_none() && !node.is_replica && node.added_at.elapsed() < FIRST_CONTACT
        };
        let is_settled = || !self.nodes.iter().any(is_new);
        match preference {
            ReadPreference::Primary => leader(),
            ReadPreference::PrimaryPreferred => leader().or_else(|| is_settled().then(any)?),
            ReadPreference::Secondary => follower(),
            ReadPreference::SecondaryPreferred => {
                follower().or_else(|| is_settled().then(leader)?)
            }
            ReadPreference::Nearest => any(),
        }
    }

    /// The less loaded of two random nodes within `threshold` of the fastest.
    fn nearest(&self, threshold: Duration, is_eligible: fn(Role) -> bool) -> Option<Route> {
        let eligible = self
            .nodes
            .iter()
            .filter(|node| !node.is_draining && node.role().is_some_and(is_eligible));
        let mut near = Vec::from_iter(
            eligible.filter_map(|node| Some((node.least_loaded(node.pool_size)?.0, node))),
        );
        let limit = near.iter().map(|(_, node)| node.round_trip).min()?.saturating_add(threshold);
        near.retain(|(_, node)| node.round_trip <= limit);
        let pair = [random(), random()].map(|number| near[number as usize % near.len()]);
        pair.iter().min_by_key(|(load, _)| *load)?.1.route()
    }

    /// The error of a login that was refused after `since`.
    pub fn refused_login(&self, since: Instant) -> Option<Error> {
        let recent =
            self.nodes.iter().filter(|node| !node.is_replica && node.probed_at >= Some(since));
        let mut errors = recent.filter_map(|node| node.status.as_ref().err());
        errors.find(|error| error.kind() == ErrorKind::Authentication).cloned()
    }

    pub fn is_member(&self, address: &Address) -> bool {
        let mut statuses =
            self.nodes.iter().filter_map(|node| node.status.as_ref().ok()).peekable();
        statuses.peek().is_none() || statuses.any(|status| status.peers.contains(address))
    }

    /// Every node with its role or its last error.
    pub fn describe(&self) -> String {
        let nodes = self.nodes.iter().map(|node| match &node.status {
            Ok(status) => format!("{}: {:?}", node.address, status.role),
            Err(error) => format!("{}: {error}", node.address),
        });
        self.identity.conflict.clone().unwrap_or_else(|| Vec::from_iter(nodes).join("; "))
    }
}

/// Noise only adds time, so a shorter sample counts in full. A longer one is ignored while requests
/// queue, or one idle node would displace all busy ones.
pub fn next_round_trip(estimate: Duration, sample: Duration, load: usize) -> Duration {
    match load {
        _ if estimate.is_zero() || sample < estimate => sample,
        0 | 1 => (estimate * 4 + sample) / 5,
        _ => estimate,
    }
}

#[test]
fn queueing_does_not_raise_the_round_trip() {
    let ms = Duration::from_millis;
    for (sample, load, expected) in [(20, 0, 12), (500, 2, 10), (3, 2, 3)] {
        assert_eq!(next_round_trip(ms(10), ms(sample), load), ms(expected));
    }
}
