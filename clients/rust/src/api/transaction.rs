//! Runs a function in a transaction until it commits.

use std::fmt;
use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use serde::de::DeserializeOwned;

use super::client::Database;
use super::inapplicable::refusal;
use super::scope::Scope;
use crate::exec::attempt::{Attempt, Plan};
use crate::exec::command::Command;
use crate::model::{Durability, ReadConcern};
use crate::net::time::Deadline;
use crate::{Collection, Error, ErrorKind, ReadPreference, RequestType, WriteConcern};

/// The options of a transaction, from [`Client::transaction`](crate::Client::transaction).
#[must_use = "a transaction does nothing until it is run"]
pub struct TransactionBuilder {
    scope: Scope,
    read_only: bool,
    preference: Option<ReadPreference>,
    timeout: Duration,
    attempts_max: u32,
    write_concern: Option<WriteConcern>,
    durability: Option<Durability>,
}

impl TransactionBuilder {
    pub(super) fn new(scope: Scope) -> Self {
        Self {
            timeout: scope.executor.options().timeout,
            scope,
            read_only: false,
            preference: None,
            attempts_max: u32::MAX,
            write_concern: None,
            durability: None,
        }
    }

    /// Reads one snapshot without writing. Such a transaction never conflicts.
    pub fn read_only(self) -> Self {
        Self { read_only: true, ..self }
    }

    /// The nodes that may run a read-only transaction. Default: the client's.
    pub fn read_preference(self, preference: ReadPreference) -> Self {
        Self { preference: Some(preference), ..self }
    }

    /// The time limit of all attempts together; zero for none. Default: the client's. When it is
    /// exceeded, the function's future is dropped.
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// The most times that the function runs. Default: as often as the time limit allows.
    pub fn max_attempts(self, attempts_max: u32) -> Self {
        Self { attempts_max, ..self }
    }

    /// The nodes that must have the commit before it is acknowledged. Default: the client's.
    pub fn write_concern(self, concern: WriteConcern) -> Self {
        Self { write_concern: Some(concern), ..self }
    }

    /// Whether the commit is synced to disk before it is acknowledged. Default: the client's.
    pub fn durability(self, durability: Durability) -> Self {
        Self { durability: Some(durability), ..self }
    }

    /// Runs `function` in a serializable transaction, and commits if it returns `Ok`.
    ///
    /// After a conflict, a failover or a move the function runs again, so it must have no other
    /// effects. The transaction commits at most once. It is aborted if the function returns `Err`,
    /// if one of its writes fails, even if the function handles that error, or if this future is
    /// dropped before the commit is sent.
    ///
    /// ```no_run
    /// # use nexadb::{doc, Document, Error};
    /// # async fn example(client: nexadb::Client) -> nexadb::Result<()> {
    /// client
    ///     .transaction()
    ///     .run(|tx| async move {
    ///         let accounts = tx.collection::<Document>("accounts");
    ///         accounts.update("anna", doc! {"$inc": {"balance": -10}}).await?;
    ///         accounts.update("bob", doc! {"$inc": {"balance": 10}}).await?;
    ///         Ok::<_, Error>(())
    ///     })
    ///     .await
    /// # }
    /// ```
    pub async fn run<F, Fut, T, E>(self, mut function: F) -> Result<T, E>
    where
        F: FnMut(Transaction) -> Fut,
        Fut: Future<Output = Result<T, E>>,
        E: From<Error>,
    {
        let (mut plan, mut attempts) = (self.plan()?, 0);
        self.commit().fields.check()?;
        loop {
            let open = Open(Arc::new(Attempt::begin(&self.scope.executor, &plan).await?));
            let scope = Scope { attempt: Some(open.0.clone()), ..self.scope.clone() };
            let running = function(Transaction(scope));
            let result = plan.deadline.limit(pin!(async { Ok(running.await) })).await;
            let error = match result.unwrap_or_else(|_| Err(function_timed_out().into())) {
                Ok(value) => match open.0.commit(self.commit()).await {
                    Ok(()) => return Ok(value),
                    Err(error) => error.into(),
                },
                Err(error) => error,
            };
            // The function may have replaced a retryable error with one of its own.
            let Some(cause) = open.0.retryable_error() else { return Err(error) };
            drop((open, error));
            attempts += 1;
            let pause = plan.retry(attempts, &cause);
            if attempts >= self.attempts_max || !plan.deadline.allows(pause) {
                return Err(cause.into());
            }
            tokio::time::sleep(pause).await;
        }
    }

    fn plan(&self) -> Result<Plan, Error> {
        let options = self.scope.executor.options();
        if self.attempts_max == 0 {
            return Err(Error::invalid("max_attempts must be at least 1"));
        }
        if !self.read_only && self.preference.is_some_and(|it| it != ReadPreference::Primary) {
            return Err(Error::invalid("only a read-only transaction takes a read preference"));
        }
        if self.read_only && self.write_concern.is_some() {
            return Err(refusal("write_concern", "the transaction is read-only"));
        }
        if self.read_only && self.durability.is_some() {
            return Err(refusal("durability", "the transaction is read-only"));
        }
        let is_linearizable = options.read_concern == ReadConcern::Linearizable;
        if is_linearizable && self.preference.is_some_and(|it| it != ReadPreference::Primary) {
            return Err(refusal("read_preference", "the client's read concern is linearizable"));
        }
        let preference = match self.read_only && !is_linearizable {
            true => self.preference.unwrap_or(options.read_preference),
            false => ReadPreference::Primary,
        };
        let (deadline, read_only) = (Deadline::after(self.timeout), self.read_only);
        Ok(Plan { deadline, read_only, preference, retry_token: None })
    }

    fn commit(&self) -> Command {
        let mut command = self.scope.command(RequestType::Commit);
        command.fields.set_some("w", self.write_concern);
        command.fields.set_some("durability", self.durability);
        command
    }
}

fn function_timed_out() -> Error {
    Error::new(ErrorKind::Timeout, "timed out waiting for the function of the transaction")
}

/// Releases the attempt on every path, including a panic and a dropped future.
struct Open(Arc<Attempt>);

impl Drop for Open {
    fn drop(&mut self) {
        self.0.release();
    }
}

/// An open transaction. Only requests made through its handles are part of it, and they fail once
/// its function has returned.
#[derive(Clone)]
pub struct Transaction(Scope);

impl Transaction {
    /// Returns a collection of the default database.
    pub fn collection<T: DeserializeOwned>(&self, name: &str) -> Collection<T> {
        Collection::new(self.0.clone(), name)
    }

    /// Returns a database.
    pub fn database(&self, name: &str) -> Database {
        Database(self.0.with_database(name))
    }
}

impl fmt::Debug for Transaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Transaction").finish_non_exhaustive()
    }
}
