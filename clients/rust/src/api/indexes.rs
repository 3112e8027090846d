//! Indexes.

use super::call::Reply;
use crate::model::{Index, IndexState};
use crate::request::CreateIndex;
use crate::{Collection, Document, Error, ErrorKind, RequestType, Result};

impl<T> Collection<T> {
    /// Creates an index on paths with 1 (ascending) or -1 (descending), and waits until it is
    /// built. After a timeout the build continues, and the same request waits for it again.
    pub fn create_index(&self, keys: Document) -> CreateIndex<Index> {
        CreateIndex(self.call(RequestType::CreateIndex, built).with("keys", &keys))
    }
}

impl CreateIndex<Index> {
    /// Returns as soon as the build has started.
    pub fn in_background(self) -> Self {
        Self(self.0.with("wait", &false).decoding(started))
    }
}

fn started(reply: Reply) -> Result<Index> {
    let index: Index = reply.value()?;
    if index.state != IndexState::Failed {
        return Ok(index);
    }
    let reason = index.error.map(|reason| format!(": {reason}")).unwrap_or_default();
    Err(Error::new(
        ErrorKind::Server,
        format_args!("the index {} could not be built{reason}", index.name),
    ))
}

fn built(reply: Reply) -> Result<Index> {
    let index = started(reply)?;
    if index.state == IndexState::Ready {
        return Ok(index);
    }
    Err(Error::new(
        ErrorKind::Timeout,
        format_args!("the index {} is still being built", index.name),
    ))
}
