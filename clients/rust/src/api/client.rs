//! The client and its databases.

use std::fmt;
use std::sync::Arc;

use serde::de::DeserializeOwned;

use super::call::Reply;
use super::scope::Scope;
use crate::exec::executor::Executor;
use crate::key::KeySource;
use crate::net::time::Deadline;
use crate::uri::suggestion;
use crate::{lock, request, Collection, Document, Error, Options, Position, RequestType, Result};
use crate::{TransactionBuilder, Watch};

/// A client of a node or a cluster.
///
/// Create one and clone it: clones share the connections, which close when the last clone, handle
/// and stream is dropped. A client runs its tasks on the Tokio runtime in which it was created.
#[derive(Clone)]
pub struct Client(pub(super) Scope);

impl Client {
    /// Creates a client from a connection string, and waits until a node can serve its reads.
    pub async fn connect(uri: &str) -> Result<Self> {
        let client = Self::new(uri.parse()?)?;
        let (cluster, options) = (&client.0.executor.router.home.cluster, client.options());
        cluster.select(options.read_preference, Deadline::after(options.timeout)).await?;
        Ok(client)
    }

    /// Creates a client that connects in the background. Fails outside a Tokio runtime.
    pub fn new(options: Options) -> Result<Self> {
        Ok(Self(Scope {
            executor: Arc::new(Executor::new(options)?),
            database: None,
            attempt: None,
            key_source_of: |_| KeySource::Node,
        }))
    }

    /// Returns the options of the client.
    pub fn options(&self) -> &Options {
        self.0.executor.options()
    }

    /// Returns a collection of the default database, with documents of type `T`.
    pub fn collection<T: DeserializeOwned>(&self, name: &str) -> Collection<T> {
        Collection::new(self.0.clone(), name)
    }

    /// Returns a database. The first write creates it.
    pub fn database(&self, name: &str) -> Database {
        Database(self.0.with_database(name))
    }

    /// Returns the database of the connection string, or `default`.
    pub fn default_database(&self) -> Database {
        self.database(self.0.executor.router.default_database())
    }

    /// Checks that a node responds.
    pub fn ping(&self) -> request::Ping<()> {
        request::Ping(self.0.call(RequestType::Ping, Reply::ignore))
    }

    /// Prepares a transaction; see [`TransactionBuilder::run`].
    pub fn transaction(&self) -> TransactionBuilder {
        TransactionBuilder::new(self.0.clone())
    }

    /// Like [`Database::command`], for the node as a whole or for the default database.
    pub fn command<R: DeserializeOwned>(
        &self,
        kind: RequestType,
        fields: Document,
    ) -> request::Command<R> {
        command(&self.0, kind, fields)
    }

    /// Returns the position that this client's reads observe at least: its latest write, or a
    /// later read from a follower. It belongs to the cluster that has the default database.
    pub fn position(&self) -> Option<Position> {
        let router = &self.0.executor.router;
        lock(&router.site(router.default_site()).session).seen
    }

    /// Makes later reads observe `position`, so that they include the writes of another client.
    /// It applies to the cluster that has the default database.
    pub fn advance_to(&self, position: Position) {
        let router = &self.0.executor.router;
        let mut session = lock(&router.site(router.default_site()).session);
        session.require(position);
        session.has_given = true;
    }

    /// Closes the connections of this client and all its clones. Waiting and later operations fail
    /// with [`Closed`](crate::ErrorKind::Closed), or with an unknown outcome if a write was sent.
    pub fn close(&self) {
        self.0.executor.router.close();
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Client").field(self.options()).finish()
    }
}

/// A database. The handle is cheap to create and to clone.
#[derive(Clone)]
pub struct Database(pub(super) Scope);

impl Database {
    /// Returns a collection with documents of type `T`. The first write creates it.
    pub fn collection<T: DeserializeOwned>(&self, name: &str) -> Collection<T> {
        Collection::new(self.0.clone(), name)
    }

    /// Prepares a stream of the changes in all collections.
    pub fn watch(&self) -> Watch<Document> {
        Watch::new(&self.0, None)
    }

    /// Sends any request of `docs/reference/requests.md`, with the routing and retries of its type.
    ///
    /// An unknown field is an error. So are the requests and fields that the client manages: those
    /// of connections, streams, transactions and retries. A batch with a failed operation, and a
    /// write by filter that stopped early, fail as they do in a collection's methods.
    ///
    /// ```no_run
    /// # use nexadb::{doc, Document, RequestType};
    /// # async fn example(shop: nexadb::Database) -> nexadb::Result<()> {
    /// let fields = doc! {"collection": "orders"};
    /// let sizes: Document = shop.command(RequestType::CollectionStats, fields).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn command<R: DeserializeOwned>(
        &self,
        kind: RequestType,
        fields: Document,
    ) -> request::Command<R> {
        command(&self.0, kind, fields)
    }
}

impl fmt::Debug for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Database").field(&self.0.database.as_deref().unwrap_or_default()).finish()
    }
}

fn command<R: DeserializeOwned>(
    scope: &Scope,
    kind: RequestType,
    given: Document,
) -> request::Command<R> {
    use RequestType::*;
    const MANAGED: [&str; 5] = ["op_id", "after", "timeout_ms", "stream", "txn"];
    let mut call = scope.call(kind, Reply::value);
    let command = &mut call.command;
    if matches!(kind, Connect | Disconnect | Bind | Cancel | CursorCredit | Begin | Commit | Abort)
        || matches!(kind, SubscribeChanges | UnsubscribeChanges)
    {
        command.fields.fail(Error::invalid(format_args!("{kind:?} is managed by the client")));
    }
    let known = || kind.fields().iter().copied().filter(|name| !MANAGED.contains(name));
    for (index, (name, value)) in given.iter().enumerate() {
        let is_repeated = given.iter().take(index).any(|(earlier, _)| earlier == name);
        match known().find(|known| *known == name) {
            Some(name) if !is_repeated => command.fields.set(name, value),
            Some(_) => command.fields.fail(Error::invalid(format_args!("{name} is given twice"))),
            None => {
                let hint = suggestion(name, known());
                command
                    .fields
                    .fail(Error::invalid(format_args!("{kind:?} takes no field {name:?}{hint}")));
            }
        }
    }
    request::Command(call)
}
