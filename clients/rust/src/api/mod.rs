//! The public handles and builders.

pub mod batch;
pub mod bulk;
pub mod bulk_write;
pub mod by_filter;
pub mod call;
#[rustfmt::skip]
mod calls;
pub mod channel;
mod channel_items;
mod channel_window;
pub mod client;
pub mod collection;
mod consumer;
pub mod cursor;
pub(crate) mod inapplicable;
mod indexes;
pub mod pipeline;
mod query;
mod scope;
pub mod transaction;
pub mod watch;
