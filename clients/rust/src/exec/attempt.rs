//! One attempt of a transaction ("Transactions" in `docs/reference/protocol.md`).
//!
//! An attempt has its own number, connection and `op_id`, and never retries a statement. Its first
//! fatal error is kept, so the outcome does not depend on what the program does with that error.

use std::future::Future;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use tokio::time::sleep;

use super::command::{Command, Envelope, OpId, Response};
use super::executor::Executor;
use super::retry::{is_redirect, retry_after, Failure, SentAt};
use super::router::{spans_clusters, Refuser, Site, SiteId, HOME};
use crate::net::cluster::Route;
use crate::net::connection::Pending;
use crate::net::stream_queue::is_stream_limit;
use crate::net::time::{backoff, millis, timed_out, Deadline};
use crate::wire::fields::Fields;
use crate::{doc, lock, Binary, Error, ErrorKind, Position, ReadPreference, RequestType, Result};

/// What the attempts of a transaction share.
#[derive(Clone)]
pub struct Plan {
    pub deadline: Deadline,
    pub read_only: bool,
    pub preference: ReadPreference,
    /// The token of the last conflict, which gives the next attempt priority.
    pub retry_token: Option<Binary>,
}

impl Plan {
    /// Prepares the attempt after the one with this number, and returns the pause before it.
    pub fn retry(&mut self, attempt: u32, error: &Error) -> Duration {
        self.retry_token =
            error.details()["retry"].as_binary().cloned().or(self.retry_token.take());
        if error.code() == Some("STALE_READ") {
            self.preference = ReadPreference::Primary;
        }
        match error.kind() {
            // Redirects go in a circle until the target has adopted the database.
            ErrorKind::Moved => backoff(attempt, 10, 250),
            _ => backoff(attempt, 1, 50) + retry_after(error),
        }
    }
}

pub struct Attempt {
    pub number: u64,
    executor: Arc<Executor>,
    plan: Plan,
    begun: OnceLock<Begun>,
    /// That of the first statement.
    database: OnceLock<Box<str>>,
    state: Mutex<State>,
}

/// Where BEGIN was sent, and the position that it required.
struct Begun {
    site: SiteId,
    route: Route,
    after: Option<Position>,
}

#[derive(Default)]
struct State {
    /// BEGIN is not awaited, which saves a round trip. Its response precedes all others.
    begin: Option<Pending>,
    /// The first error after which the attempt must not commit, and whether a new attempt may.
    failure: Option<(Error, bool)>,
    running: usize,
    has_writes: bool,
    has_ended: bool,
    /// Whether the node is known to have released the transaction.
    is_released: bool,
}

fn aborted(reason: &str) -> Error {
    Error::with_code("TRANSACTION_ABORTED", format_args!("the transaction was aborted: {reason}"))
}

impl Attempt {
    pub async fn begin(executor: &Arc<Executor>, plan: &Plan) -> Result<Self> {
        let (number, executor, plan) = (executor.next_number(), executor.clone(), plan.clone());
        let (begun, database, state) = Default::default();
        let attempt = Self { number, executor, plan, begun, database, state };
        // Once a database has moved, only the first statement tells where to begin.
        if !attempt.executor.router.has_moves() {
            attempt.begin_at(HOME).await?;
        } else if attempt.executor.router.home.cluster.is_closed() {
            return Err(Error::closed());
        }
        Ok(attempt)
    }

    /// Sends BEGIN, unless a concurrent statement has done that.
    async fn begin_at(&self, mut site_id: SiteId) -> Result<&Begun> {
        let (executor, plan) = (&self.executor, &self.plan);
        let (site, preference, mut route) = loop {
            let site = executor.router.site(site_id);
            if !plan.read_only {
                site.pace(plan.deadline).await;
            }
            let preference = match plan.read_only && !lock(&site.session).needs_leader {
                true => plan.preference,
                false => ReadPreference::Primary,
            };
            match site.cluster.select(preference, plan.deadline).await {
                Ok(route) => break (site, preference, route),
                Err(error) => {
                    executor.router.forget(site_id);
                    if site_id == HOME || !plan.deadline.allows(Duration::ZERO) {
                        return Err(error);
                    }
                    site_id = HOME;
                }
            }
        };
        site.cluster.reroute_to_least_loaded(&mut route);
        let after = site.after(&route);
        let staleness = Some(millis(executor.options().max_staleness)).filter(|ms| *ms > 0);
        let mut fields = Fields::default();
        fields.set("txn", &self.number);
        if plan.read_only {
            fields.set("read_only", &true);
            fields.set_some(
                "require_leader",
                (preference == ReadPreference::Primary).then_some(true),
            );
            fields.set_some("max_staleness_ms", staleness);
        }
        fields.set_some("retry", plan.retry_token.as_ref());
        fields.set_some("timeout_ms", plan.deadline.remaining().map(|left| millis(left).max(1)));
        fields.set_some("after", after.map(|after| [after.epoch, after.lsn]));
        // Under the lock, so that `release` aborts every BEGIN that was sent.
        let mut state = lock(&self.state);
        state.check_open()?;
        Ok(self.begun.get_or_init(|| {
            match route.connection.request(RequestType::Begin, &fields) {
                Ok(begin) => state.begin = Some(begin),
                Err(error) => drop(state.failure.get_or_insert((error, true))),
            }
            Begun { site: site_id, route, after }
        }))
    }

    /// Makes sure that the attempt has begun, on the cluster of a statement's database.
    async fn bind(&self, command: &Command, deadline: Deadline) -> Result<&Begun> {
        let router = &self.executor.router;
        let database = router.database_of(&command.fields);
        let first = &**self.database.get_or_init(|| database.into());
        let begun = match self.begun.get() {
            Some(begun) => begun,
            None => Box::pin(self.begin_at(router.owner(first))).await?,
        };
        if database != first
            && !begun.route.connection.greeting.has_directory()
            && !router.is_same(router.owner(database), begun.site)
            && !router.is_same(self.executor.locate(database, deadline).await?, begun.site)
        {
            return Err(spans_clusters("a transaction", first, database));
        }
        Ok(begun)
    }

    fn site(&self, begun: &Begun) -> &Site {
        self.executor.router.site(begun.site)
    }

    pub async fn execute(&self, command: &Command, deadline: Deadline) -> Result<Response> {
        let mut statement = Statement::start(self, command.is_write())?;
        let result = self.send(command, deadline.min(self.plan.deadline)).await;
        statement.is_unsettled_write = false;
        result
    }

    /// Runs a write of several steps as one statement: the attempt cannot commit while it is
    /// running, nor after it has failed or was dropped.
    pub async fn hold<T>(&self, write: impl Future<Output = Result<T>>) -> Result<T> {
        // The requests of the write tell whether there is something to commit.
        let mut statement = Statement::start(self, false)?;
        statement.is_unsettled_write = true;
        let result = write.await.map_err(|error| self.fail(error, true));
        statement.is_unsettled_write = false;
        result
    }

    async fn send(&self, command: &Command, deadline: Deadline) -> Result<Response> {
        let fail = |error| self.fail(error, command.is_write());
        check_statement(command, deadline).map_err(fail)?;
        let begun = self.bind(command, deadline).await.map_err(|error| self.fail(error, true))?;
        let _permit = self.executor.admit().map_err(fail)?;
        let envelope = Envelope { deadline, op_id: None, after: None, wants_position: false };
        let result = self.site(begun).exchange(&begun.route, command, envelope, &mut None).await;
        result.map_err(|failure| fail(failure.into_error()))
    }

    /// Records an error if it ends the attempt, and returns the error to report. A read may fail on
    /// its own; a write may not.
    pub fn fail(&self, error: Error, is_fatal: bool) -> Error {
        if let Some(begun) = self.begun.get().filter(|_| is_stream_limit(&error)) {
            self.site(begun).cluster.overflow(&begun.route);
        }
        let (error, is_fatal, is_retried) = self.classify(error, is_fatal);
        let mut state = lock(&self.state);
        // Once COMMIT may have been sent, only its outcome can allow another attempt. A cursor on
        // another thread loses its connection together with a COMMIT that has succeeded.
        if (is_fatal || is_retried) && !state.has_ended {
            state.failure.get_or_insert((error.clone(), is_retried));
        }
        error
    }

    /// Returns the error to report, whether it ends the attempt, and whether another may follow.
    fn classify(&self, error: Error, is_fatal: bool) -> (Error, bool, bool) {
        let begin = lock(&self.state).begin.as_mut().and_then(Pending::try_take);
        // After a failed BEGIN, statements report only that the transaction is not open.
        let refusal = begin.and_then(|frames| frames[0].error());
        let (error, is_fatal, lost_read_position) = match refusal.zip(self.begun.get()) {
            Some((refusal, begun)) => {
                let failure = self.site(begun).refused(&begun.route, refusal, begun.after);
                let lost_read_position = matches!(failure, Failure::ReadPositionLost(_));
                (failure.into_error(), true, lost_read_position)
            }
            None if error.kind() == ErrorKind::Moved => (self.moved(error), true, false),
            None => (error, is_fatal, false),
        };
        let is_retried = lost_read_position
            || matches!(error.kind(), ErrorKind::Connection | ErrorKind::Moved)
            || is_redirect(&error, self.executor.options())
            || matches!(
                error.code(),
                Some("TRANSACTION_CONFLICT" | "TRANSACTION_LOST" | "STALE_READ" | "OVERLOADED")
            );
        (error, is_fatal, is_retried)
    }

    /// Learns from a MOVED, which allows another attempt only for the first statement's database.
    fn moved(&self, error: Error) -> Error {
        let first = self.database.get().map_or("", |first| first);
        let from = self.begun.get().map(|begun| Refuser { site: begun.site, sent_by: None });
        match (self.executor.router.follow(&error, from), error.details()["database"].as_str()) {
            (Err(invalid), _) => invalid,
            (_, Some(other)) if other != first => spans_clusters("a transaction", first, other),
            _ => error,
        }
    }

    /// The error that makes another attempt worthwhile.
    pub fn retryable_error(&self) -> Option<Error> {
        lock(&self.state)
            .failure
            .clone()
            .and_then(|(error, is_retried)| is_retried.then_some(error))
    }

    pub fn check_open(&self) -> Result<()> {
        lock(&self.state).check_open()
    }

    /// Commits with `command`, a COMMIT without `txn`.
    pub async fn commit(&self, mut command: Command) -> Result<()> {
        let has_writes = {
            let mut state = lock(&self.state);
            state.has_ended = true;
            state.check_failure()?;
            if state.running > 0 {
                return Err(aborted("its function returned while requests were running"));
            }
            state.has_writes
        };
        if self.plan.deadline.has_passed() {
            return Err(timed_out());
        }
        // It had no statement.
        let Some(begun) = self.begun.get() else { return Ok(()) };
        command.site = begun.site;
        let without_txn = command.fields.clone();
        command.fields.set("txn", &self.number);
        let (op_id, sent_at) = (has_writes.then(|| self.executor.next_op_id()), SentAt::now());
        let envelope =
            Envelope { deadline: self.plan.deadline, op_id, after: None, wants_position: true };
        let result = self.site(begun).exchange(&begun.route, &command, envelope, &mut None).await;
        lock(&self.state).is_released = result.is_ok();
        let (error, is_unknown) =
            match result.and_then(|it| it.frames[0].body().map(drop).map_err(Failure::Lost)) {
                Ok(()) => return Ok(()),
                Err(Failure::Lost(error)) => (error, true),
                Err(Failure::Refused(error)) => {
                    let is_unknown = error.details()["outcome"].as_str() == Some("unknown")
                        || matches!(error.code(), Some("STORAGE_FAILED" | "TIMEOUT"));
                    (error, is_unknown)
                }
                Err(failure) => (failure.into_error(), false),
            };
        command.fields = without_txn;
        let result = match op_id {
            Some(op_id) if is_unknown => self.resolve(begun, &command, op_id, sent_at, error).await,
            _ => Err(error),
        };
        result.map_err(|error| {
            let (error, _, is_retried) = self.classify(error, true);
            lock(&self.state).failure = Some((error.clone(), is_retried));
            error
        })
    }

    /// Asks the leader whether a COMMIT has committed. TRANSACTION_LOST means that it never will.
    async fn resolve(
        &self,
        begun: &Begun,
        command: &Command,
        op_id: OpId,
        sent_at: SentAt,
        mut error: Error,
    ) -> Result<()> {
        let window = begun.route.connection.greeting.op_id_window;
        for failures in 1.. {
            let pause = backoff(failures, 10, 250);
            if !self.plan.deadline.allows(pause)
                || !sent_at.is_within(window)
                || self.site(begun).cluster.is_closed()
            {
                break;
            }
            sleep(pause).await;
            let result =
                self.executor.resume(command, self.plan.deadline, Some(op_id), Some(sent_at)).await;
            match result.and_then(|response| response.frames[0].body().map(drop)) {
                Err(last) if last.kind() != ErrorKind::TransactionLost => error = last,
                settled => return settled,
            }
        }
        Err(if error.kind() == ErrorKind::UnknownOutcome {
            error
        } else {
            error.into_unknown_outcome()
        })
    }

    /// Ends the attempt, and aborts it if the node may still have it open.
    pub fn release(&self) {
        let mut state = lock(&self.state);
        state.has_ended = true;
        if let Some(mut begin) = state.begin.take() {
            // Taking the response keeps the drop from sending a CANCEL.
            begin.try_take();
        }
        if let Some(begun) = self.begun.get().filter(|_| !state.is_released) {
            begun.route.connection.notify(RequestType::Abort, &[("txn", self.number)]);
        }
    }
}

impl State {
    fn check_open(&self) -> Result<()> {
        match self.has_ended {
            true => Err(Error::new(ErrorKind::Closed, "the transaction has ended")),
            false => Ok(()),
        }
    }

    fn check_failure(&self) -> Result<()> {
        match self.failure.clone() {
            None => Ok(()),
            Some((error, true)) => Err(error),
            Some((error, false)) => Err(error.wrap(
                ErrorKind::TransactionAborted,
                "the transaction was aborted by an earlier error",
                doc! {"code": "TRANSACTION_ABORTED"},
            )),
        }
    }
}

fn check_statement(command: &Command, deadline: Deadline) -> Result<()> {
    use RequestType::*;
    command.fields.check()?;
    let is_read =
        matches!(command.kind, Read | MultiRead | Query | Count | Distinct | Aggregate | Explain);
    let is_write = matches!(
        command.kind,
        Create | Update | Delete | BatchWrite | UpdateByFilter | DeleteByFilter
    );
    if !is_read && !is_write {
        let message = format!("{:?} cannot be part of a transaction", command.kind);
        return Err(Error::with_code("UNSUPPORTED", message));
    }
    if command.preference.is_some() {
        return Err(Error::invalid(
            "read_preference cannot be set for one request of a transaction",
        ));
    }
    if deadline.has_passed() {
        return Err(timed_out());
    }
    Ok(())
}

/// A running statement. A write whose future is dropped may or may not have run, so the attempt
/// must not commit.
struct Statement<'a> {
    attempt: &'a Attempt,
    is_unsettled_write: bool,
}

impl<'a> Statement<'a> {
    fn start(attempt: &'a Attempt, is_write: bool) -> Result<Self> {
        let mut state = lock(&attempt.state);
        state.check_open().and(state.check_failure())?;
        state.running += 1;
        state.has_writes |= is_write;
        Ok(Self { attempt, is_unsettled_write: is_write })
    }
}

impl Drop for Statement<'_> {
    fn drop(&mut self) {
        let mut state = lock(&self.attempt.state);
        state.running -= 1;
        if self.is_unsettled_write {
            state.failure.get_or_insert((Error::invalid("a write was cancelled"), false));
        }
    }
}
