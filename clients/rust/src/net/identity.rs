//! Decides which cluster a client uses ("Cluster identity" in `clients/conformance/README.md`).
//! Does no I/O.

use std::time::Duration;

use tokio::time::Instant;

use super::topology::{Node, Role};
use crate::{Address, Error, ErrorKind, Result};

/// How long the other seeds have to respond after the first one.
const SEED_WAIT: Duration = Duration::from_secs(1);
const MISMATCH: &str = "but this client uses cluster";

#[derive(Default)]
pub struct ClusterIdentity {
    /// The cluster id, and a node that reported it. Never changes once it is set.
    pinned: Option<(String, Address)>,
    /// Whether nodes may be used.
    pub is_settled: bool,
    /// Describes a tie between clusters.
    pub conflict: Option<String>,
    deadline: Option<Instant>,
}

type Vote<'a> = (Option<&'a str>, &'a Address);

fn count(votes: &[Vote<'_>], id: Option<&str>) -> usize {
    votes.iter().filter(|vote| vote.0 == id).count()
}

impl ClusterIdentity {
    /// Compares the latest probes of the nodes.
    pub fn settle(&mut self, nodes: &[Node], seeds: &[Address], now: Instant) {
        if self.pinned.is_some() || nodes.iter().all(|node| node.status.is_err()) {
            return;
        }
        let deadline = *self.deadline.get_or_insert(now + SEED_WAIT);
        let all = Vec::from_iter(nodes.iter().filter_map(|node| {
            Some((node.status.as_ref().ok()?.cluster_id.as_deref(), &*node.address))
        }));
        let of_seeds = Vec::from_iter(all.iter().copied().filter(|vote| seeds.contains(vote.1)));
        let has_majority = of_seeds.iter().any(|vote| 2 * count(&of_seeds, vote.0) > seeds.len());
        let is_untried = |node: &Node| node.probed_at.is_none() && seeds.contains(&node.address);
        if !has_majority && now < deadline && nodes.iter().any(is_untried) {
            return;
        }
        let mut votes = if of_seeds.iter().any(|vote| vote.0.is_some()) { of_seeds } else { all };
        votes.retain(|vote| vote.0.is_some());
        let most = votes.iter().map(|vote| count(&votes, vote.0)).max();
        let best = votes.iter().filter(|vote| Some(count(&votes, vote.0)) == most);
        let mut winners = Vec::from_iter(best.filter_map(|vote| Some((vote.0?, vote.1))));
        winners.sort_by_key(|winner| winner.0);
        winners.dedup_by_key(|winner| winner.0);
        self.is_settled = winners.len() < 2;
        self.conflict = (!self.is_settled).then(|| {
            let ids = Vec::from_iter(winners.iter().map(|winner| winner.0)).join(" and ");
            let nodes = votes.iter().filter_map(|(id, at)| Some(format!("{at} is in {}", (*id)?)));
            let nodes = Vec::from_iter(nodes).join(", ");
            format!("the seeds belong to different clusters, {ids} ({nodes})")
        });
        if let [(id, address)] = winners[..] {
            self.pinned = Some((id.into(), address.clone()));
        }
    }

    /// Fails for a node that is known to be outside the pinned cluster.
    pub fn check(&self, address: &Address, role: Role, id: Option<&str>) -> Result<()> {
        let Some((ours, source)) = &self.pinned else { return Ok(()) };
        let what = match id {
            _ if role == Role::Single => "is a standalone node".into(),
            Some(id) if id != ours => format!("belongs to cluster {id}"),
            _ => return Ok(()),
        };
        let message = format!("{address} {what}, {MISMATCH} {ours}, first seen at {source}");
        Err(Error::new(ErrorKind::Connection, message))
    }
}

/// Whether no node was found, and a known address leads to another cluster.
pub fn reports_mismatch(error: &Error) -> bool {
    error.kind() != ErrorKind::Connection && error.to_string().contains(MISMATCH)
}
