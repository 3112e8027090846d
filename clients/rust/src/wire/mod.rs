//! The bytes of the protocol (`docs/reference/protocol.md`). Nothing here does I/O.

pub mod codec;
pub mod fields;
pub mod frame;
mod lz4;
pub mod scan;
pub mod table;
pub mod types;
