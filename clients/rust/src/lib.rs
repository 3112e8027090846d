//! The official client of NexaDB, a replicated document database, for Tokio and Serde.
//!
//! ```no_run
//! use nexadb::{doc, Client};
//!
//! #[derive(serde::Serialize, serde::Deserialize)]
//! struct User {
//!     name: String,
//!     age: u8,
//! }
//!
//! # async fn example() -> nexadb::Result<()> {
//! let client = Client::connect("nexadb://localhost").await?;
//! let users = client.collection::<User>("users");
//! users.insert(&User { name: "Anna".into(), age: 31 }).await?;
//! let adults = users.find(doc! {"age": {"$gte": 18}}).limit(10).to_vec().await?;
//! # Ok(())
//! # }
//! ```
//!
//! A method of [`Collection`], [`Database`] or [`Client`] returns a [builder](request): set its
//! options, then await it. Concurrent requests share connections and are pipelined.
//!
//! # Cancellation
//!
//! Any future or stream may be dropped at any time. Its request is cancelled on the node, and other
//! requests are not affected. A write that was already sent may still be applied, at most once.
//!
//! # Features
//!
//! `tls`, on by default, links OpenSSL for `nexadbs://` addresses.

// Each layer uses only those before it: wire (bytes), net (connections and nodes), exec (retries
// and transactions), api (what programs call).
mod api;
mod calendar;
mod error;
mod exec;
mod foreign;
mod key;
mod macros;
mod net;
mod options;
mod scalars;
mod sequence;
mod typed;
mod uri;
mod value;
mod wire;

pub mod model;
pub mod request;

pub use api::batch::{BatchResult, Operation};
pub use api::bulk::BulkWriter;
pub use api::bulk_write::{BulkWrite, BulkWriteError, BulkWriteResult, WriteModel};
pub use api::by_filter::UpdateResult;
pub use api::call::ResponseFuture;
pub use api::channel::{ChannelWriter, OpenChannel};
pub use api::client::{Client, Database};
pub use api::collection::Collection;
pub use api::cursor::Cursor;
pub use api::pipeline::{Pipeline, Responses};
pub use api::transaction::{Transaction, TransactionBuilder};
pub use api::watch::{
    ChangeCause, ChangeEvent, ChangeStream, OperationType, UpdateDescription, Watch,
};
pub use error::{Error, ErrorKind, Result};
pub use options::{Address, Credentials, Options, ReadPreference, TlsOptions, WriteConcern};
pub use scalars::{Binary, Position, Timestamp, Vector};
pub use typed::{Decimal, ObjectId, Regex, Uuid};
pub use value::{Document, Value};
pub use wire::codec::{from_value, to_value};
pub use wire::types::RequestType;

/// Locks a mutex. No code of the program runs under a lock, so a panic cannot poison one midway.
fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
