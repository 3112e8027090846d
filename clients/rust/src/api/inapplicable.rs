//! Refuses the options that would have no effect. Several methods share a builder, so its type
//! cannot rule them out.

use crate::exec::command::{Command, Mode};
use crate::wire::codec;
use crate::{Error, RequestType, Result};

pub fn refusal(option: &str, reason: &str) -> Error {
    Error::invalid(format_args!("the option {option} does not apply: {reason}"))
}

/// Fails for a field that the request would not use.
pub fn check(command: &Command) -> Result<()> {
    let fields = &command.fields;
    let is_false = |name| fields.get(name).is_some_and(|it| matches!(codec::decode(it), Ok(false)));
    if command.preference.is_some() && command.is_write() {
        return Err(refusal("read_preference", "the request is a write"));
    }
    match command.kind {
        RequestType::UpdateByFilter | RequestType::DeleteByFilter if !fields.has("return") => {
            let name =
                ["projection", "rev", "include_vector"].into_iter().find(|it| fields.has(it));
            let reason = "only the find_one_and methods return a document";
            name.map_or(Ok(()), |name| Err(refusal(name, reason)))
        }
        RequestType::BatchWrite if is_false("ordered") && !is_false("atomic") => {
            Err(refusal("ordered", "the batch is atomic"))
        }
        RequestType::Query | RequestType::Aggregate | RequestType::Explain
            if fields.has("batch_size") && !matches!(command.mode, Mode::Stream) =>
        {
            Err(refusal("batch_size", "the result is not a cursor"))
        }
        _ => Ok(()),
    }
}

/// Fails the request if a setter would replace what the method was given, as in `find(a).filter(b)`.
pub fn check_replacement(command: &mut Command, name: &'static str) {
    const EMPTY_MAP: &[u8] = &[0x80];
    if matches!(name, "filters" | "limit")
        && command.fields.get(name).is_some_and(|earlier| earlier != EMPTY_MAP)
    {
        command.fields.fail(refusal(name, "it is given twice"));
    }
}
