//! One attempt of a transaction ("Transactions" in `docs/reference/protocol.md`).
//!
//! An attempt has its own number, connection and `op_id`, and never retries a statement. Its first
//! fatal error is kept, so the outcome does not depend on what the program does with that error.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::time::sleep;

use super::command::{Command, Envelope, OpId, Response};
use super::executor::Executor;
use super::retry::{is_redirect, retry_after, Failure, SentAt};
use crate::net::cluster::Route;
use crate::net::connection::Pending;
use crate::net::stream_queue::is_stream_limit;
use crate::net::time::{backoff, millis, timed_out, Deadline};
use crate::wire::fields::Fields;
use crate::{doc, lock, Binary, Error, ErrorKind, Position, ReadPreference, RequestType, Result};

/// What the attempts of a transaction share.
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
        backoff(attempt, 1, 50) + retry_after(error)
    }
}

pub struct Attempt {
    pub number: u64,
    executor: Arc<Executor>,
    route: Route,
    deadline: Deadline,
    after: Option<Position>,
    state: Mutex<State>,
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
        if !plan.read_only {
            executor.pace(plan.deadline).await;
        }
        let mut route = executor.cluster.select(plan.preference, plan.deadline).await?;
        executor.cluster.reroute_to_least_loaded(&mut route);
        if !route.connection.greeting.grants("transactions") {
            return Err(Error::with_code("UNSUPPORTED", "the node is too old for transactions"));
        }
        let (number, after) = (executor.next_number(), executor.after(&route));
        let staleness = Some(millis(executor.options().max_staleness)).filter(|ms| *ms > 0);
        let mut fields = Fields::default();
        fields.set("txn", &number);
        if plan.read_only {
            fields.set("read_only", &true);
            fields.set_some(
                "require_leader",
                (plan.preference == ReadPreference::Primary).then_some(true),
            );
            fields.set_some("max_staleness_ms", staleness);
        }
        fields.set_some("retry", plan.retry_token.as_ref());
        fields.set_some("timeout_ms", plan.deadline.remaining().map(|left| millis(left).max(1)));
        fields.set_some("after", after.map(|after| [after.epoch, after.lsn]));
        let state = match route.connection.request(RequestType::Begin, &fields) {
            Ok(begin) => State { begin: Some(begin), ..State::default() },
            Err(error) => State { failure: Some((error, true)), ..State::default() },
        };
        let (executor, deadline) = (executor.clone(), plan.deadline);
        Ok(Self { number, executor, route, deadline, after, state: Mutex::new(state) })
    }

    pub async fn execute(&self, command: &Command, deadline: Deadline) -> Result<Response> {
        let mut statement = Statement::start(self, command.is_write())?;
        let deadline = deadline.min(self.deadline);
        let envelope = Envelope { deadline, op_id: None, after: None, wants_position: false };
        let result = match check_statement(command, deadline).and_then(|()| self.executor.admit()) {
            Ok(_permit) => self.executor.exchange(&self.route, command, envelope, &mut None).await,
            Err(error) => Err(Failure::NotSent(error)),
        };
        let result = result.map_err(|failure| self.fail(failure.into_error(), command.is_write()));
        statement.is_unsettled_write = false;
        result
    }

    /// Records an error if it ends the attempt, and returns the error to report. A read may fail on
    /// its own; a write may not.
    pub fn fail(&self, error: Error, is_fatal: bool) -> Error {
        if is_stream_limit(&error) {
            self.executor.cluster.overflow(&self.route);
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
        let (error, is_fatal, lost_read_position) = match refusal {
            Some(refusal) => {
                let failure = self.executor.refused(&self.route, refusal, self.after);
                let lost_read_position = matches!(failure, Failure::ReadPositionLost(_));
                (failure.into_error(), true, lost_read_position)
            }
            None => (error, is_fatal, false),
        };
        let is_retried = lost_read_position
            || error.kind() == ErrorKind::Connection
            || is_redirect(&error, self.executor.options())
            || matches!(
                error.code(),
                Some("TRANSACTION_CONFLICT" | "TRANSACTION_LOST" | "STALE_READ" | "OVERLOADED")
            );
        (error, is_fatal, is_retried)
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
        if self.deadline.has_passed() {
            return Err(timed_out());
        }
        let without_txn = command.fields.clone();
        command.fields.set("txn", &self.number);
        let (op_id, sent_at) = (has_writes.then(|| self.executor.next_op_id()), SentAt::now());
        let envelope =
            Envelope { deadline: self.deadline, op_id, after: None, wants_position: true };
        let result = self.executor.exchange(&self.route, &command, envelope, &mut None).await;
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
            Some(op_id) if is_unknown => self.resolve(&command, op_id, sent_at, error).await,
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
        command: &Command,
        op_id: OpId,
        sent_at: SentAt,
        mut error: Error,
    ) -> Result<()> {
        let window = self.route.connection.greeting.op_id_window;
        for failures in 1.. {
            let pause = backoff(failures, 10, 250);
            if !self.deadline.allows(pause)
                || !sent_at.is_within(window)
                || self.executor.cluster.is_closed()
            {
                break;
            }
            sleep(pause).await;
            let result =
                self.executor.resume(command, self.deadline, Some(op_id), Some(sent_at)).await;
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
        if !state.is_released {
            self.route.connection.notify(RequestType::Abort, &[("txn", self.number)]);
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
