//! What every handle holds: the client, and the database and transaction of its requests.

use std::future::Future;
use std::sync::Arc;

use super::call::{Call, Decoder};
use crate::exec::attempt::Attempt;
use crate::exec::command::{Command, Response};
use crate::exec::executor::Executor;
use crate::key::KeySource;
use crate::model::ReadConcern;
use crate::net::time::{millis, Deadline};
use crate::wire::table::Access;
use crate::{ReadPreference, RequestType, Result};

#[derive(Clone)]
pub struct Scope {
    pub executor: Arc<Executor>,
    /// `None` for the database of the connection.
    pub database: Option<Arc<str>>,
    pub attempt: Option<Arc<Attempt>>,
    /// [`KeySource::of`] the type of the collection.
    pub key_source_of: fn(bool) -> KeySource,
}

impl Scope {
    pub fn with_database(&self, name: &str) -> Self {
        Self { database: Some(name.into()), ..self.clone() }
    }

    /// Costs the decoding of one field, so call it once for a batch.
    pub fn key_source(&self) -> KeySource {
        (self.key_source_of)(self.executor.options().verbatim)
    }

    /// A command with the client's defaults. In a transaction those belong to BEGIN and COMMIT.
    pub fn command(&self, kind: RequestType) -> Command {
        let options = self.executor.options();
        let nonzero = |duration| Some(millis(duration)).filter(|ms| *ms > 0);
        let mut command = Command::new(kind, options.timeout);
        let fields = &mut command.fields;
        fields.set_some("database", self.database.as_deref().filter(|_| kind.takes("database")));
        match (&self.attempt, kind.access()) {
            (Some(attempt), _) => fields.set("txn", &attempt.number),
            (None, Access::Read) => {
                let concern =
                    Some(options.read_concern).filter(|it| *it != ReadConcern::NodeDefault);
                fields.set_some("read_concern", concern);
                fields.set_some("max_staleness_ms", nonzero(options.max_staleness));
            }
            (None, Access::Write) => {
                fields.set_some("durability", options.durability);
                fields.set_some("w", options.write_concern);
                fields.set_some("wtimeout_ms", nonzero(options.write_concern_timeout));
            }
            (None, Access::Other) => {}
        }
        command
    }

    pub fn call<T>(&self, kind: RequestType, decode: Decoder<T>) -> Call<T> {
        Call { scope: self.clone(), command: self.command(kind), decode }
    }

    /// A call about the node that serves it, which is the leader whatever the client prefers.
    pub fn call_leader<T>(&self, kind: RequestType, decode: Decoder<T>) -> Call<T> {
        let mut call = self.call(kind, decode);
        call.command.preference = Some(ReadPreference::Primary);
        call
    }

    /// Runs a write that can fail between or after its requests. Any failure aborts a transaction.
    pub async fn hold<T>(&self, write: impl Future<Output = Result<T>>) -> Result<T> {
        match &self.attempt {
            Some(attempt) => attempt.hold(write).await,
            None => write.await,
        }
    }

    pub async fn execute(&self, command: &Command, deadline: Deadline) -> Result<Response> {
        match &self.attempt {
            // Boxing keeps the future of an ordinary request small.
            Some(attempt) => Box::pin(attempt.execute(command, deadline)).await,
            None => self.executor.execute(command, deadline).await,
        }
    }
}
