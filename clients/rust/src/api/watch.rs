//! Change streams. Each has its own socket, which is read only when the program asks for an event,
//! so a slow reader buffers nothing and delays no other request.

use std::fmt;
use std::future::{poll_fn, IntoFuture};
use std::marker::PhantomData;
use std::pin::{pin, Pin};
use std::sync::Arc;
use std::task::{ready, Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_core::Stream;
use serde::de::DeserializeOwned;
use serde::Deserialize;

use super::call::BoxFuture;
use super::consumer::NamedConsumer;
use super::scope::Scope;
use crate::exec::command::Command;
use crate::exec::executor::Executor;
use crate::exec::router::{Moves, Refuser, SiteId, HOME};
use crate::model::ChangeType;
use crate::net::cluster::Cluster;
use crate::net::identity::reports_mismatch;
use crate::net::socket::Socket;
use crate::net::time::{backoff, Deadline};
use crate::wire::fields::Fields;
use crate::wire::{codec, scan, types::response};
use crate::{
    key, Address, Binary, Document, Error, ErrorKind, Position, ReadPreference, RequestType,
    Result, Value,
};

const HEARTBEAT_MS: u64 = 1000;
/// After three missed heartbeats the stream looks for another node.
const SILENCE_MAX: Duration = Duration::from_millis(3 * HEARTBEAT_MS);

/// What a [`ChangeEvent`] reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub enum OperationType {
    /// A document was inserted.
    Insert,
    /// A document was updated or replaced.
    Update,
    /// A document was deleted.
    Delete,
    /// A collection was dropped. Its documents have no events of their own.
    DropCollection,
    /// A database was dropped.
    DropDatabase,
    /// A collection was renamed. Its documents have no events of their own.
    RenameCollection,
    /// A live query has sent all current matches.
    Ready,
}

/// Why a live query reports an insert or delete that is not a write of that kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub enum ChangeCause {
    /// The document is one of the current matches.
    Initial,
    /// An update made the document enter or leave the result.
    Update,
}

/// A committed write.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ChangeEvent<T> {
    /// The kind of write.
    pub operation: OperationType,
    /// The database; empty for [`OperationType::Ready`].
    pub database: String,
    /// The collection, unless a database was dropped or this is [`OperationType::Ready`].
    pub collection: Option<String>,
    /// The new database and collection of a rename.
    pub to: Option<(String, String)>,
    /// The key of the document of an insert, update or delete.
    pub key: Option<String>,
    /// The same key in its own type; null without one.
    pub key_value: Value,
    /// The document after an insert or update.
    pub document: Option<T>,
    /// The document before an update or delete, if the collection has before-images. It is untyped,
    /// because an old version need not fit `T`; see [`from_value`](crate::from_value).
    pub before: Option<Document>,
    /// In a live query, why a document enters or leaves the result without an insert or delete.
    pub cause: Option<ChangeCause>,
    /// Whether this is a drop or rename that [`Watch::event_filter`] rejects. They are always sent.
    pub excluded: bool,
    /// What an update changed, unless it replaced the document.
    pub update: Option<UpdateDescription>,
    /// The time of the write, in Unix seconds.
    pub timestamp: f64,
    /// The position of the write, on the cluster that had the database then.
    pub position: Position,
    /// Resumes a stream after this event, on any node.
    pub resume_token: Binary,
}

/// The top-level fields that an update changed.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct UpdateDescription {
    /// The changed fields with their new values.
    pub updated_fields: Document,
    /// The names of the removed fields.
    pub removed_fields: Vec<String>,
    /// `{field, newSize}` of each array that only lost trailing elements.
    pub truncated_arrays: Vec<Document>,
}

/// Decodes the value at a path of a validated map. A missing one decodes as null.
fn at<V: DeserializeOwned>(map: &[u8], path: &[&str]) -> Result<V> {
    codec::decode(path.iter().try_fold(map, |map, name| scan::field(map, name)).unwrap_or(&[0xC0]))
}

impl<T: DeserializeOwned> ChangeEvent<T> {
    fn decode(event: &[u8]) -> Result<Self> {
        let key_value = at(event, &["documentKey", "_id"])?;
        let operation = at(event, &["operationType"])?;
        Ok(Self {
            operation,
            database: match operation {
                OperationType::Ready => String::new(),
                _ => at(event, &["ns", "db"])?,
            },
            collection: at(event, &["ns", "coll"])?,
            to: Option::zip(at(event, &["to", "db"])?, at(event, &["to", "coll"])?),
            key: key::text(&key_value),
            key_value,
            document: at(event, &["fullDocument"])?,
            before: at(event, &["fullDocumentBeforeChange"])?,
            cause: at(event, &["cause"])?,
            excluded: at::<Option<bool>>(event, &["excluded"])?.unwrap_or(false),
            update: at(event, &["updateDescription"])?,
            timestamp: at(event, &["timestamp"])?,
            position: Position { epoch: at(event, &["epoch"])?, lsn: at(event, &["lsn"])? },
            resume_token: at(event, &["resume_token"])?,
        })
    }
}

/// The options of a change stream. Await it to subscribe; every later write is then an event.
#[must_use = "a change stream is not opened until it is awaited"]
pub struct Watch<T> {
    subscription: Subscription,
    scope: Scope,
    consumer: Option<String>,
    document: PhantomData<fn() -> T>,
}

impl<T> Watch<T> {
    pub(super) fn new(scope: &Scope, collection: Option<&str>) -> Self {
        let mut fields = Fields::default();
        fields.set_some("database", scope.database.as_deref());
        fields.set_some("collection", collection);
        fields.set("heartbeat_ms", &HEARTBEAT_MS);
        if scope.attempt.is_some() {
            fields.fail(Error::with_code(
                "UNSUPPORTED",
                "a change stream cannot be part of a transaction",
            ));
        }
        let (executor, preference) =
            (scope.executor.clone(), scope.executor.options().read_preference);
        let subscription = Subscription {
            executor,
            fields,
            preference,
            socket: None,
            token: None,
            after: None,
            failures: 0,
            was_stale: false,
            moved_to: None,
        };
        Self { subscription, scope: scope.clone(), consumer: None, document: PhantomData }
    }

    /// Reports only these kinds of writes, and drops.
    pub fn operations(mut self, operations: &[ChangeType]) -> Self {
        self.subscription.fields.set("operations", operations);
        self
    }

    /// Filters by the new document of an insert or update, and by the old one of a delete.
    pub fn filter(mut self, filter: Document) -> Self {
        self.subscription.fields.set("filters", &filter);
        self
    }

    /// Filters by the fields of the event, like MongoDB's `$match`.
    pub fn event_filter(mut self, filter: Document) -> Self {
        self.subscription.fields.set("event_filters", &filter);
        self
    }

    /// The fields of documents to include or exclude, without operators.
    pub fn projection(mut self, projection: Document) -> Self {
        self.subscription.fields.set("projection", &projection);
        self
    }

    /// Makes this a live query: the current matches of the filter, [`OperationType::Ready`], and
    /// then the changes of that set.
    pub fn live(mut self, live: bool) -> Self {
        self.subscription.fields.set("live", &live);
        self
    }

    /// With `false`, events omit [`ChangeEvent::before`].
    pub fn before_images(mut self, include: bool) -> Self {
        self.subscription.fields.set("before_images", &include);
        self
    }

    /// Starts at this named consumer, which is created if it is new. [`ChangeStream::ack`] advances
    /// it. Not with another start position.
    pub fn consumer(mut self, name: &str) -> Self {
        self.consumer = Some(name.into());
        self
    }

    /// Starts after the event with this resume token.
    pub fn resume_after(mut self, token: Binary) -> Self {
        self.subscription.token = Some(token);
        self
    }

    /// Starts after the write at this position, unless there is a resume token. A position belongs
    /// to the cluster of the default database, so the code is `UNSUPPORTED` if the stream's
    /// database is on another. Only a resume token continues across a move.
    pub fn after(mut self, position: Position) -> Self {
        self.subscription.after = Some((self.scope.executor.router.default_site(), position));
        self
    }

    /// Whether documents include the field `vector`.
    pub fn include_vector(mut self, include: bool) -> Self {
        self.subscription.fields.set("include_vector", &include);
        self
    }

    /// The nodes that may serve the stream. Default: the client's.
    pub fn read_preference(mut self, preference: ReadPreference) -> Self {
        self.subscription.preference = preference;
        self
    }
}

impl<T: 'static> IntoFuture for Watch<T> {
    type Output = Result<ChangeStream<T>>;
    type IntoFuture = BoxFuture<Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        let Self { mut subscription, scope, consumer: name, .. } = self;
        if name.is_some() && (subscription.token.is_some() || subscription.after.is_some()) {
            let message = "a change stream takes a consumer or a start position, not both";
            subscription.fields.fail(Error::invalid(message));
        } else if subscription.token.is_some() && subscription.after.is_some() {
            subscription
                .fields
                .fail(super::inapplicable::refusal("after", "resume_after is given"));
        }
        Box::pin(async move {
            subscription.fields.check()?;
            let deadline = Deadline::after(subscription.executor.options().timeout);
            let mut consumer = None;
            if let Some(name) = name {
                let (opened, start) =
                    NamedConsumer::open(scope, name, subscription.is_live()).await?;
                (consumer, subscription.token) = (Some(opened), Some(start));
            }
            let token = subscription.open(deadline).await?;
            Ok(ChangeStream {
                step: Some(Box::pin(subscription.step())),
                token,
                consumer,
                failure: None,
                document: PhantomData,
            })
        })
    }
}

struct Subscription {
    executor: Arc<Executor>,
    fields: Fields,
    preference: ReadPreference,
    socket: Option<Socket>,
    token: Option<Binary>,
    after: Option<(SiteId, Position)>,
    /// The failures since the last event or heartbeat.
    failures: u32,
    /// The last node had stopped receiving changes. `preference` might select it again.
    was_stale: bool,
    /// The cluster that continues the stream, until it has been asked.
    moved_to: Option<SiteId>,
}

/// Whether another connection or another node can continue the stream.
fn is_resumable(error: &Error) -> bool {
    use ErrorKind::*;
    matches!(
        error.kind(),
        Connection | Timeout | ServerSelection | Overloaded | NotLeader | QueueFull | Moved
    ) || matches!(error.code(), Some("SUBSCRIPTION_LOST" | "SHUTTING_DOWN" | "STALE_READ"))
}

/// What has arrived on a subscription. Each changes its token.
enum Received {
    Confirmation,
    Heartbeat,
    Event(Bytes),
}

impl Subscription {
    fn is_live(&self) -> bool {
        self.fields.get("live").is_some_and(|it| matches!(codec::decode(it), Ok(true)))
    }

    /// Subscribes for the first time. The deadline covers every node that is asked.
    async fn open(&mut self, deadline: Deadline) -> Result<Binary> {
        let mut failures = 0;
        loop {
            failures += 1;
            let pause = backoff(failures, 20, 2000);
            match deadline.limit(pin!(self.subscribe(deadline))).await {
                Err(error)
                    if is_resumable(&error)
                        && error.kind() != ErrorKind::ServerSelection
                        && deadline.allows(pause) =>
                {
                    tokio::time::sleep(pause).await;
                }
                result => return result,
            }
        }
    }

    /// Subscribes on the cluster that has the next event.
    async fn subscribe(&mut self, deadline: Deadline) -> Result<Binary> {
        let (executor, mut moves) = (self.executor.clone(), Moves::default());
        let (router, database) =
            (&executor.router, executor.router.database_of(&self.fields).to_owned());
        let (mut is_remembered, mut sent_by) = (self.moved_to.is_none(), None);
        let mut site = self.moved_to.take().unwrap_or_else(|| router.owner(&database));
        loop {
            let origin = self.after.filter(|_| self.token.is_none()).map(|(origin, _)| origin);
            if origin.is_some_and(|origin| origin != site) {
                site = executor.locate(&database, deadline).await?;
            }
            if origin.is_some_and(|origin| origin != site) {
                let message =
                    format!("the position is not one of the cluster that has {database:?}");
                return Err(Error::with_code("UNSUPPORTED", message));
            }
            site = match self.subscribe_in(site, deadline).await {
                Err(error) if error.kind() == ErrorKind::Moved => {
                    let is_leader = self.was_stale || self.preference == ReadPreference::Primary;
                    let redirect =
                        router.follow(&error, is_leader.then_some(Refuser { site, sent_by }))?;
                    sent_by = Some(site);
                    self.was_stale |= redirect.is_outdated;
                    tokio::time::sleep(moves.pause_after(error, deadline)?).await;
                    redirect.site
                }
                Err(error)
                    if error.kind() == ErrorKind::ServerSelection
                        && is_remembered
                        && site != HOME =>
                {
                    HOME
                }
                result => return result.map_err(|error| moves.conclude(error)),
            };
            is_remembered = false;
        }
    }

    async fn subscribe_in(&mut self, site: SiteId, deadline: Deadline) -> Result<Binary> {
        let cluster = &self.executor.router.site(site).cluster.clone();
        // Connecting to a frozen leader would take `connectTimeoutMS`. A PING finds its successor.
        let mut ping = Command::new(RequestType::Ping, Duration::ZERO);
        let preference =
            if self.was_stale { ReadPreference::PrimaryPreferred } else { self.preference };
        (ping.preference, ping.site) = (Some(preference), site);
        self.executor.execute(&ping, deadline).await?;
        let address = cluster.select(preference, deadline).await?.address;
        let lost = match self.subscribe_on(cluster, &address, deadline).await {
            Err(error) if error.code() == Some("HISTORY_LOST") => error,
            result => return result,
        };
        let mut asked = vec![Address::clone(&address)];
        while let Some(other) = cluster.other_than(&asked) {
            // Each node has its own time limit, so that a silent one does not hide the next.
            let deadline = Deadline::after(self.executor.options().timeout);
            if let Ok(token) = self.subscribe_on(cluster, &other, deadline).await {
                return Ok(token);
            }
            asked.push(other);
        }
        Err(if cluster.is_closed() { Error::closed() } else { lost })
    }

    async fn subscribe_on(
        &mut self,
        cluster: &Cluster,
        address: &Address,
        deadline: Deadline,
    ) -> Result<Binary> {
        let mut fields = self.fields.clone();
        match &self.token {
            Some(token) => fields.set("resume_after", token),
            None => fields.set_some("after", self.after.map(|(_, at)| [at.epoch, at.lsn])),
        }
        let subscribing = async {
            let mut socket = cluster.connect(address).await?;
            socket.send(RequestType::SubscribeChanges, Some(1), &fields).await?;
            socket.receive(SILENCE_MAX).await.map(|frame| (socket, frame))
        };
        let (socket, frame) = deadline.limit(pin!(subscribing)).await?;
        let token = resume_token(frame.body()?)?;
        (self.socket, self.token) = (Some(socket), Some(token.clone()));
        Ok(token)
    }

    async fn receive(&mut self) -> Result<Received> {
        let Some(socket) = &mut self.socket else {
            return self
                .subscribe(Deadline::after(self.executor.options().timeout))
                .await
                .map(|_| Received::Confirmation);
        };
        let frame = socket.receive(SILENCE_MAX).await?;
        if frame.kind != response::CHANGE_EVENT {
            return Err(frame.error().unwrap_or_else(|| frame.unexpected()));
        }
        let event = codec::validated(&frame.payload)?;
        (self.token, self.failures) = (Some(resume_token(event)?), 0);
        let is_heartbeat = at::<String>(event, &["operationType"])? == "heartbeat";
        Ok(if is_heartbeat { Received::Heartbeat } else { Received::Event(frame.payload) })
    }

    /// Like `receive`, and resumes after failures for as long as the client is open.
    async fn step(mut self) -> Step {
        let cluster = self.executor.router.home.cluster.clone();
        loop {
            let result = tokio::select! {
                biased;
                () = cluster.closed() => Err(Error::closed()),
                result = self.receive() => result,
            };
            match result {
                Err(error) if error.kind() == ErrorKind::Moved && self.socket.is_some() => {
                    self.moved_to = Some(self.executor.router.follow(&error, None)?.site);
                    self.token =
                        error.details()["resume_token"].as_binary().cloned().or(self.token);
                }
                Err(error) if is_resumable(&error) && !reports_mismatch(&error) => {
                    log::debug!("resuming a change stream: {error}");
                    self.was_stale = error.details().get("reason") == Some(&"stale".into());
                }
                result => return result.map(|received| (self, received)),
            }
            (self.socket, self.failures) = (None, self.failures.saturating_add(1));
            tokio::time::sleep(backoff(self.failures, 20, 2000)).await;
        }
    }
}

type Step = Result<(Subscription, Received)>;

fn resume_token(map: &[u8]) -> Result<Binary> {
    at(map, &["resume_token"]).map_err(|_| Error::protocol("a change stream has no resume token"))
}

/// A [`Stream`] of committed writes, in commit order. Dropping it closes its connection.
///
/// If its node fails or its database moves, the stream continues on another without losing or
/// repeating an event. A document that does not fit `T` yields an error and the stream continues.
/// Any other error ends it, for example the code `HISTORY_LOST` if no reachable node has its
/// position any more.
#[must_use = "streams do nothing unless polled"]
pub struct ChangeStream<T> {
    step: Option<BoxFuture<Step>>,
    token: Binary,
    consumer: Option<NamedConsumer>,
    /// The error that has ended the stream.
    failure: Option<Error>,
    document: PhantomData<fn() -> T>,
}

impl<T: DeserializeOwned> ChangeStream<T> {
    /// Returns the next event, and never `None`: an error that has ended the stream is returned by
    /// every later call. This is cancel safe.
    pub async fn try_next(&mut self) -> Result<Option<ChangeEvent<T>>> {
        let next = poll_fn(|cx| Pin::new(&mut *self).poll_next(cx)).await;
        next.or_else(|| self.failure.clone().map(Err)).transpose()
    }

    /// Returns the token that resumes after all events returned so far. It also advances while the
    /// stream is polled without events.
    pub fn resume_token(&self) -> &Binary {
        &self.token
    }

    /// Advances the stream's [consumer](Watch::consumer) to the last event returned, also one that
    /// did not fit `T`. While all are acknowledged, polling advances it with each heartbeat.
    pub async fn ack(&mut self) -> Result<()> {
        match &mut self.consumer {
            Some(consumer) => consumer.ack().await,
            None => Err(Error::invalid("ack needs a change stream with a consumer")),
        }
    }
}

impl<T: DeserializeOwned> Stream for ChangeStream<T> {
    type Item = Result<ChangeEvent<T>>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = &mut *self;
        while let Some(step) = &mut this.step {
            if let Some(consumer) = &mut this.consumer {
                consumer.poll_heartbeat(cx);
            }
            let result = ready!(step.as_mut().poll(cx));
            this.step = None;
            let (subscription, received) =
                result.map_err(|error| this.failure.insert(error).clone())?;
            this.token = subscription.token.clone().unwrap_or_default();
            this.step = Some(Box::pin(subscription.step()));
            match (received, &mut this.consumer) {
                (Received::Event(event), consumer) => {
                    if let Some(consumer) = consumer {
                        consumer.delivered(&this.token);
                    }
                    return Poll::Ready(Some(ChangeEvent::decode(&event)));
                }
                (Received::Heartbeat, Some(consumer)) => consumer.heartbeat(&this.token),
                _ => {}
            }
        }
        Poll::Ready(None)
    }
}

impl<T> fmt::Debug for ChangeStream<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ChangeStream").field("resume_token", &self.token).finish_non_exhaustive()
    }
}
