//! The values of other crates, which are stored as the node's types without a dependency on them.
//!
//! Serde gives a time or a UUID no type of its own: chrono and uuid write strings, time writes a
//! tuple, and bson writes structs. `write` and `read` sit between a program's type and rmp-serde,
//! and recognize such a value by its Serde name or by [`std::any::type_name`]; `refusal` goes by its
//! message. None is a stable interface, so `tests/client/foreign.rs` pins them with the crates
//! themselves.

mod base64;
mod buffered;
mod extended_json;
mod flattened;
mod forms;
mod read;
mod refusal;
mod write;

pub use buffered::{Choices, Conflict};
pub use flattened::{Loss, Suspects};
pub use read::Reading;
pub use write::Typed;
