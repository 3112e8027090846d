//! Named consumers: positions of change streams that the cluster stores.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};

use super::call::{Reply, ResponseFuture};
use super::client::Database;
use super::scope::Scope;
use crate::{Binary, Result};

/// The consumer of a change stream, and what the program has yet to acknowledge.
pub struct NamedConsumer {
    scope: Scope,
    name: String,
    /// The token of the last event that the program has received, until it is acknowledged.
    unacknowledged: Option<Binary>,
    /// Runs beside the stream, so that a cluster without a leader delays no event.
    heartbeat_advance: Option<ResponseFuture<()>>,
}

impl NamedConsumer {
    /// Creates the consumer unless it exists, and returns it with its position.
    pub async fn open(scope: Scope, name: String, is_live: bool) -> Result<(Self, Binary)> {
        let token = Database(scope.clone()).create_consumer(&name).live(is_live).await?;
        Ok((Self { scope, name, unacknowledged: None, heartbeat_advance: None }, token))
    }

    pub fn delivered(&mut self, token: &Binary) {
        self.unacknowledged = Some(token.clone());
    }

    pub async fn ack(&mut self) -> Result<()> {
        if let Some(token) = &self.unacknowledged {
            self.advance(token).await?;
            self.unacknowledged = None;
        }
        Ok(())
    }

    pub fn heartbeat(&mut self, token: &Binary) {
        if self.unacknowledged.is_none() && self.heartbeat_advance.is_none() {
            self.heartbeat_advance = Some(self.advance(token));
        }
    }

    /// Continues the request of a heartbeat. The next heartbeat makes up for a failure.
    pub fn poll_heartbeat(&mut self, cx: &mut Context<'_>) {
        let Some(advance) = &mut self.heartbeat_advance else { return };
        let Poll::Ready(result) = Pin::new(advance).poll(cx) else { return };
        self.heartbeat_advance = None;
        if let Err(error) = result {
            log::debug!("a heartbeat did not advance the consumer {}: {error}", self.name);
        }
    }

    fn advance(&self, token: &Binary) -> ResponseFuture<()> {
        let request = Database(self.scope.clone()).advance_consumer(&self.name);
        request.resume_after(token.clone()).0.decoding(Reply::ignore).send()
    }
}
