//! What all builders of `request.rs` are made of. Only the decoding of a response is generic, so a
//! program's document types do not multiply the code that sends requests.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::Serialize;

use super::scope::Scope;
use super::{batch, by_filter, inapplicable};
use crate::exec::command::{Command, Mode, Response};
use crate::net::time::Deadline;
use crate::wire::{codec, scan};
use crate::{Error, RequestType, Result};

pub type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;
pub type Decoder<T> = fn(Reply) -> Result<T>;

/// A response, with what a cursor needs to continue it.
pub struct Reply {
    pub response: Response,
    pub scope: Scope,
    pub timeout: Duration,
}

impl Reply {
    pub fn value<T: DeserializeOwned>(self) -> Result<T> {
        self.response.frames[0].decode()
    }

    pub fn optional<T: DeserializeOwned>(self) -> Result<Option<T>> {
        self.response.frames[0].decode_optional()
    }

    pub fn ignore(self) -> Result<()> {
        self.response.frames[0].body().map(drop)
    }

    pub fn field<T: DeserializeOwned>(self, name: &str) -> Result<T> {
        let field = scan::field(self.response.frames[0].body()?, name);
        codec::decode(
            field.ok_or_else(|| Error::protocol(format_args!("a response lacks {name}")))?,
        )
    }
}

pub struct Call<T> {
    pub scope: Scope,
    pub command: Command,
    pub decode: Decoder<T>,
}

impl<T> Call<T> {
    pub fn with<V: Serialize + ?Sized>(mut self, name: &'static str, value: &V) -> Self {
        self.command.fields.set(name, value);
        self
    }

    pub fn with_key<V: Serialize + ?Sized>(mut self, name: &'static str, key: &V) -> Self {
        self.command.fields.set_key(name, key);
        self
    }

    pub fn with_document<V: Serialize + ?Sized>(
        mut self,
        name: &'static str,
        document: &V,
    ) -> Self {
        self.command.fields.set_document(name, document);
        self
    }

    pub fn with_mode(mut self, mode: Mode) -> Self {
        self.command.mode = mode;
        self
    }

    pub fn decoding<U>(self, decode: Decoder<U>) -> Call<U> {
        Call { scope: self.scope, command: self.command, decode }
    }

    pub fn send(self) -> ResponseFuture<T> {
        ResponseFuture { reply: send(self.scope, self.command), decode: self.decode }
    }
}

fn send(scope: Scope, mut command: Command) -> BoxFuture<Result<Reply>> {
    if command.kind == RequestType::ListChannels {
        widen_to_all_databases(&mut command);
    }
    let prepared = inapplicable::check(&command)
        .and_then(|()| by_filter::add_default_key(&scope, &mut command));
    if let Err(error) = prepared {
        command.fields.fail(error);
    }
    Box::pin(async move {
        let deadline = Deadline::after(command.timeout);
        let response = match command.kind {
            RequestType::BatchWrite => {
                Box::pin(scope.hold(batch::execute(&scope, &command, deadline))).await?
            }
            RequestType::UpdateByFilter | RequestType::DeleteByFilter
                if command.fields.has("many") =>
            {
                Box::pin(scope.hold(by_filter::execute_many(&scope, &mut command, deadline)))
                    .await?
            }
            _ => scope.execute(&command, deadline).await?,
        };
        Ok(Reply { response, scope, timeout: command.timeout })
    })
}

/// A node refuses `all_databases` together with the collection of the handle.
fn widen_to_all_databases(command: &mut Command) {
    if command.fields.get("all_databases").is_some_and(|it| matches!(codec::decode(it), Ok(true))) {
        command.fields.remove("collection");
    }
}

/// The future of a [request](crate::request). Dropping it cancels the request.
#[must_use = "a request is not sent until it is awaited"]
pub struct ResponseFuture<T> {
    reply: BoxFuture<Result<Reply>>,
    decode: Decoder<T>,
}

impl<T> Future for ResponseFuture<T> {
    type Output = Result<T>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<T>> {
        self.reply.as_mut().poll(cx).map(|reply| reply.and_then(self.decode))
    }
}

impl<T> fmt::Debug for ResponseFuture<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ResponseFuture").finish_non_exhaustive()
    }
}

/// Defines a builder with its setters, and the common setters of its kind of access.
macro_rules! builder {
    (
        $(#[$doc:meta])* $name:ident, $access:ident;
        $($(#[$help:meta])* $setter:ident($type:ty) = $field:literal;)*
    ) => {
        $(#[$doc])*
        #[must_use = "a request is not sent until it is awaited"]
        pub struct $name<T>(pub(crate) $crate::api::call::Call<T>);

        impl<T> $name<T> {
            $($(#[$help])*
            pub fn $setter(mut self, value: $type) -> Self {
                $crate::api::inapplicable::check_replacement(&mut self.0.command, $field);
                Self(self.0.with($field, &value))
            })*

            builder!(@$access);

            /// The time limit, with all retries; zero for none. Default: the client's.
            pub fn timeout(mut self, timeout: std::time::Duration) -> Self {
                self.0.command.timeout = timeout;
                self
            }

            /// The W3C trace context that the node's span continues.
            pub fn traceparent(mut self, header: &str) -> Self {
                self.0.command.traceparent = Some(header.into());
                self
            }
        }

        impl<T> std::future::IntoFuture for $name<T> {
            type Output = $crate::Result<T>;
            type IntoFuture = $crate::ResponseFuture<T>;

            fn into_future(self) -> Self::IntoFuture {
                self.0.send()
            }
        }
    };
    (@other) => {
        /// The nodes that may serve the request, unless it is a write. Default: the client's.
        pub fn read_preference(mut self, preference: $crate::ReadPreference) -> Self {
            self.0.command.preference = Some(preference);
            self
        }
    };
    (@read) => {
        builder!(@other);

        /// The consistency level. Default: the client's.
        pub fn read_concern(mut self, concern: $crate::model::ReadConcern) -> Self {
            if concern == $crate::model::ReadConcern::NodeDefault {
                self.0.command.fields.remove("read_concern");
                return self;
            }
            Self(self.0.with("read_concern", &concern))
        }
    };
    (@write) => {
        /// The nodes that must have the write before it is acknowledged. Default: the client's.
        pub fn write_concern(self, concern: $crate::WriteConcern) -> Self {
            Self(self.0.with("w", &concern))
        }

        /// Whether the write is synced to disk before it is acknowledged. Default: the client's.
        pub fn durability(self, durability: $crate::model::Durability) -> Self {
            Self(self.0.with("durability", &durability))
        }
    };
}

pub(crate) use builder;
