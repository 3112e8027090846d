//! The retry loop, and the exchange of one attempt, which transactions share.

use std::future::{poll_fn, Future};
use std::pin::{pin, Pin};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::sleep;

use super::command::{Command, Envelope, Mode, OpId, Response, Submitted};
use super::retry::{is_deposed, Context, Failure, Retry, SentAt};
use super::router::{spans_clusters, Refuser, Router, Site, SiteId, HOME};
use crate::net::cluster::Route;
use crate::net::socket::lost;
use crate::net::stream_queue::{is_stream_limit, Place};
use crate::net::time::Deadline;
use crate::wire::frame::Frame;
use crate::wire::table::Access;
use crate::wire::types::response;
use crate::{lock, Error, ErrorKind, Options, Position, ReadPreference, RequestType, Result};

/// The state that all handles of a client share. Dropping it closes the connections.
pub struct Executor {
    pub router: Router,
    queue: Semaphore,
    client_id: [u8; 16],
    counter: AtomicU64,
}

impl Drop for Executor {
    fn drop(&mut self) {
        self.router.close();
    }
}

impl Executor {
    pub fn new(options: Options) -> Result<Self> {
        options.validate()?;
        options.warnings().iter().for_each(|warning| log::warn!("{warning}"));
        let mut client_id = [0; 16];
        getrandom::getrandom(&mut client_id).map_err(Error::configuration)?;
        crate::typed::note_process();
        let queue = Semaphore::new(options.max_queue.min(Semaphore::MAX_PERMITS));
        Ok(Self { router: Router::new(options)?, queue, client_id, counter: AtomicU64::new(1) })
    }

    pub fn options(&self) -> &Options {
        &self.router.home.cluster.options
    }

    /// A number that this client has not used before.
    pub fn next_number(&self) -> u64 {
        self.counter.fetch_add(1, Ordering::Relaxed)
    }

    pub fn next_op_id(&self) -> OpId {
        let mut op_id = [0; 24];
        op_id[..16].copy_from_slice(&self.client_id);
        op_id[16..].copy_from_slice(&self.next_number().to_be_bytes());
        op_id
    }

    pub fn admit(&self) -> Result<SemaphorePermit<'_>> {
        self.queue.try_acquire().map_err(|_| {
            let message = format!("{} operations are waiting (maxQueue)", self.options().max_queue);
            Error::new(ErrorKind::QueueFull, message)
        })
    }

    /// Returns the owner of a database, by a read that follows its redirects. It is for an
    /// operation with two databases, because a cluster that never had the second would create it.
    pub fn locate<'a>(
        &'a self,
        database: &'a str,
        deadline: Deadline,
    ) -> Pin<Box<dyn Future<Output = Result<SiteId>> + Send + 'a>> {
        let mut command = Command::new(RequestType::ListCollections, Duration::ZERO);
        command.fields.set("database", database);
        command.preference = Some(ReadPreference::PrimaryPreferred);
        Box::pin(async move {
            match self.execute(&command, deadline).await {
                // A refusal also comes from the owner.
                Err(error) if !matches!(error.code(), Some("NO_SUCH_DATABASE" | "FORBIDDEN")) => {
                    Err(error)
                }
                _ => Ok(self.router.owner(database)),
            }
        })
    }

    /// Refuses a rename whose new name leads to another cluster, where no request would find the
    /// documents.
    async fn check_destination(&self, command: &Command, deadline: Deadline) -> Result<()> {
        let field = if command.kind == RequestType::RenameDatabase { "to" } else { "to_database" };
        let Some(to) = command.fields.text(field) else { return Ok(()) };
        let from = self.router.database_of(&command.fields);
        let owner = self.locate(from, deadline).await?;
        match self.router.is_same(owner, self.locate(to, deadline).await?) {
            true => Ok(()),
            false => Err(spans_clusters("a rename", from, to)),
        }
    }

    pub async fn execute(&self, command: &Command, deadline: Deadline) -> Result<Response> {
        command.fields.check()?;
        let has_op_id =
            command.is_write() && self.options().retry_writes && command.kind.takes("op_id");
        self.resume(command, deadline, has_op_id.then(|| self.next_op_id()), None).await
    }

    /// Runs a command, which may have been sent with this `op_id` before.
    pub async fn resume(
        &self,
        command: &Command,
        deadline: Deadline,
        op_id: Option<OpId>,
        in_doubt_since: Option<SentAt>,
    ) -> Result<Response> {
        let mut retry = Retry::new(command.is_write(), in_doubt_since);
        let result = self.attempts(command, deadline, op_id, &mut retry).await;
        result.map_err(|error| retry.conclude(error))
    }

    async fn attempts(
        &self,
        command: &Command,
        deadline: Deadline,
        op_id: Option<OpId>,
        retry: &mut Retry,
    ) -> Result<Response> {
        let (_permit, options) = (self.admit()?, self.options());
        let preference = command.preference.unwrap_or(options.read_preference);
        let wants_position = retry.is_write || preference != ReadPreference::Primary;
        let is_repeatable = command.is_idempotent() && options.retry_writes;
        let mut place: Option<Box<Place>> = None;
        let (router, has_moves) = (&self.router, self.router.has_moves());
        // Later attempts leave this cluster only if it says so: no other knows the `op_id`.
        let mut site_id = match has_moves && command.is_routed() {
            true => router.owner(router.database_of(&command.fields)),
            false => command.site,
        };
        let mut sent_by = None;
        loop {
            let site = router.site(site_id);
            if retry.is_write {
                site.pace(deadline).await;
            }
            let lacks_position = (has_moves || retry.moves.count > 0)
                && preference != ReadPreference::Primary
                && command.kind.access() == Access::Read
                && lock(&site.session).needs_leader;
            let preference = if retry.is_write || retry.needs_leader || lacks_position {
                ReadPreference::Primary
            } else {
                preference
            };
            let mut route = match site.cluster.select(preference, deadline).await {
                Ok(route) => route,
                Err(error) => {
                    router.forget(site_id);
                    let was_remembered =
                        site_id != HOME && retry.moves.count == 0 && command.is_routed();
                    let is_free = retry.in_doubt_since.is_none() && deadline.allows(Duration::ZERO);
                    if !was_remembered || !is_free {
                        return Err(error);
                    }
                    site_id = HOME;
                    continue;
                }
            };
            if site_id != HOME
                && matches!(
                    command.kind,
                    RequestType::RenameCollection | RequestType::RenameDatabase
                )
                && retry.in_doubt_since.is_none()
                && !route.connection.greeting.has_directory()
            {
                Box::pin(self.check_destination(command, deadline)).await?;
            }
            if place.is_some() {
                site.cluster.reroute_to_least_loaded(&mut route);
            } else if let Some(affinity) = &command.affinity {
                site.cluster.reroute_by(affinity, &mut route);
            }
            let window = route.connection.greeting.op_id_window;
            let is_forgotten = |since: SentAt| op_id.is_none() || !since.is_within(window);
            if !is_repeatable && retry.in_doubt_since.is_some_and(is_forgotten) {
                return Err(lost("the node would not recognize a retry"));
            }
            let after =
                (command.kind.access() == Access::Read).then(|| site.after(&route)).flatten();
            let sent_at = retry.is_write.then(SentAt::now);
            let envelope = Envelope { deadline, op_id, after, wants_position };
            let failure = match site.exchange(&route, command, envelope, &mut place).await {
                Ok(response) => {
                    if lacks_position && response.frames[0].position.is_some() {
                        lock(&site.session).needs_leader = false;
                    }
                    return Ok(response);
                }
                Err(Failure::Refused(error)) if error.kind() == ErrorKind::Moved => {
                    let is_leader = preference == ReadPreference::Primary;
                    let from = is_leader.then_some(Refuser { site: site_id, sent_by });
                    let redirect = router.follow(&error, from)?;
                    let own = command.is_routed().then(|| router.database_of(&command.fields));
                    if error.details()["database"].as_str() != own {
                        return Err(error);
                    }
                    retry.change_cluster(op_id.is_some(), redirect.is_outdated);
                    // Only its leader can tell that the supposed owner has an earlier generation.
                    let is_owner = own.is_some_and(|database| router.owner(database) == site_id);
                    if is_leader || !is_owner || !redirect.is_outdated {
                        (sent_by, site_id) = (Some(site_id), redirect.site);
                    }
                    place = None;
                    Box::pin(sleep(retry.moves.pause_after(error, deadline)?)).await;
                    continue;
                }
                Err(Failure::Refused(error)) if is_stream_limit(&error) => {
                    let queue = &route.connection.stream_queue;
                    let place = place.get_or_insert_with(|| Box::new(queue.join(error)));
                    Box::pin(place.wait(deadline, || site.cluster.overflow(&route))).await?;
                    continue;
                }
                Err(failure) => failure,
            };
            if let Some(place) = place.take_if(|_| deadline.has_passed()) {
                return Err(place.refusal.clone());
            }
            let (is_clustered, is_deduplicated) =
                (route.is_clustered, is_repeatable || op_id.is_some());
            let context = Context { options, is_clustered, is_deduplicated, sent_at };
            match retry.pause_after(&failure, &context) {
                Some(pause) if deadline.allows(pause) => Box::pin(sleep(pause)).await,
                _ => return Err(failure.into_error()),
            }
        }
    }
}

impl Site {
    /// The position that a read on this route must observe.
    pub fn after(&self, route: &Route) -> Option<Position> {
        route.is_clustered.then(|| lock(&self.session).seen).flatten()
    }

    /// Waits while nodes ask for slower writes.
    pub async fn pace(&self, deadline: Deadline) {
        let pause = lock(&self.session).write_pause;
        if !pause.is_zero() && deadline.allows(pause) {
            Box::pin(sleep(pause)).await;
        }
    }

    /// Sends a command once, and records what the response says about the session and the node.
    /// `place` is given up as soon as the node has opened a stream.
    pub async fn exchange(
        &self,
        route: &Route,
        command: &Command,
        envelope: Envelope,
        place: &mut Option<Box<Place>>,
    ) -> Result<Response, Failure> {
        let submitted = command.submit(&route.connection, envelope).map_err(Failure::NotSent)?;
        let response = envelope
            .deadline
            .limit(pin!(receive(submitted, &command.mode, place)))
            .await
            .map_err(Failure::Lost)?;
        if envelope.wants_position {
            // A COMMIT without an `op_id` has written nothing.
            let is_write =
                command.is_write() && (envelope.op_id.is_some() || !command.fields.has("txn"));
            let mut session = lock(&self.session);
            response.frames.iter().for_each(|frame| session.observe(frame, is_write));
        }
        match response.frames.iter().find_map(Frame::error) {
            Some(error) => Err(self.refused(route, error, envelope.after)),
            None => Ok(response),
        }
    }

    /// Handles the error response to a request that carried the position `after`.
    pub fn refused(&self, route: &Route, error: Error, after: Option<Position>) -> Failure {
        match error.code() {
            _ if error.kind() == ErrorKind::Protocol => return Failure::Lost(error),
            Some("TOKEN_LOST") if !lock(&self.session).forget(after) => {
                return Failure::ReadPositionLost(error)
            }
            Some("UNAUTHENTICATED") => route.connection.retire(lost(&error)),
            Some("STALE_READ" | "CORRUPTION") => self.cluster.probe_soon(),
            Some("NOT_LEADER" | "SHUTTING_DOWN") => self.cluster.suspect(&route.address, &error),
            _ if is_deposed(&error) => self.cluster.suspect(&route.address, &error),
            _ => {}
        }
        Failure::Refused(error)
    }
}

async fn receive(
    submitted: Submitted,
    mode: &Mode,
    place: &mut Option<Box<Place>>,
) -> Result<Response> {
    let mut chunks = match submitted {
        Submitted::Frames(pending) => return Ok(Response { frames: pending.await?, chunks: None }),
        Submitted::Chunks(chunks) => chunks,
    };
    let mut frames = Vec::new();
    loop {
        let frame = poll_fn(|cx| chunks.poll_next(cx)).await?;
        let is_last = frame.kind != response::STREAM_CHUNK;
        frames.push(frame);
        if !is_last {
            *place = None;
        }
        if is_last || matches!(mode, Mode::Stream) {
            return Ok(Response { frames, chunks: (!is_last).then_some(chunks) });
        }
    }
}
