//! The macros that expand the generated tables of `types.rs`.

/// Which common options a request takes. Only a leader accepts a write.
#[derive(Clone, Copy, PartialEq)]
pub enum Access {
    Read,
    Write,
    Other,
}

macro_rules! request_types {
    ($($(#[$doc:meta])* $name:ident = $byte:literal, $access:ident, [$($field:literal)*];)*) => {
        /// The type of a request, for [`Database::command`](crate::Database::command).
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        #[repr(u8)]
        pub enum RequestType {
            $($(#[$doc])* $name = $byte,)*
        }

        impl RequestType {
            pub(crate) fn access(self) -> Access {
                match self {
                    $(Self::$name => Access::$access,)*
                }
            }

            pub(crate) fn fields(self) -> &'static [&'static str] {
                match self {
                    $(Self::$name => &[$($field),*],)*
                }
            }

            pub(crate) fn takes(self, field: &str) -> bool {
                self.fields().contains(&field)
            }
        }
    };
}

macro_rules! response_types {
    ($($name:ident = $byte:literal;)*) => {
        pub mod response {
            $(pub const $name: u8 = $byte;)*

            pub fn is_known(kind: u8) -> bool {
                [$($name),*].contains(&kind)
            }
        }
    };
}

pub(super) use {request_types, response_types};
