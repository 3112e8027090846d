//! Runs commands: selects a node, sends, and retries.

pub mod attempt;
pub mod command;
pub mod executor;
mod retry;
pub mod router;
mod session;
