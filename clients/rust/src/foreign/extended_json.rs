//! The objects that stand for typed values in `serde_json::Value` and in the crate bson. They are
//! those of the HTTP gateway (`docs/using/types.md`).

use super::base64;
use crate::{doc, Binary, Decimal, Document, ObjectId, Regex, Timestamp, Uuid, Value};

/// The extension type of BSON binary data with a subtype, which is its first byte.
const SUBTYPED_BINARY: i8 = 100;
/// How serde_json writes a number with its feature `arbitrary_precision`.
const JSON_NUMBER: &str = "$serde_json::private::Number";

/// The object for an extension, a byte string or a float that JSON lacks.
pub fn spell(value: &Value) -> Document {
    match value {
        Value::Ext(tag, data) => spell_known(*tag, &data.0)
            .unwrap_or_else(|| doc! {"$ext": {"type": *tag, "data": base64::encode(&data.0)}}),
        Value::Binary(bytes) => doc! {"$binary": base64::encode(&bytes.0)},
        _ => doc! {"$double": value.as_f64().map(|it| it.to_string().replace("inf", "Infinity"))},
    }
}

/// The object for an extension that MongoDB has too.
pub fn spell_known(tag: i8, data: &[u8]) -> Option<Document> {
    Some(match tag {
        -1 => doc! {"$date": Timestamp::from_ext(data)?.text()},
        96 => doc! {"$uuid": Uuid::from_ext(data)?.to_string()},
        97 => doc! {"$oid": ObjectId::from_ext(data)?.to_string()},
        98 => doc! {"$numberDecimal": Decimal::from_ext(data)?.to_string()},
        99 => {
            let Regex { pattern, options } = Regex::from_ext(data)?;
            doc! {"$regularExpression": {"pattern": pattern, "options": options}}
        }
        SUBTYPED_BINARY => {
            let (subtype, bytes) = data.split_first()?;
            doc! {"$binary": {"base64": base64::encode(bytes), "subType": format!("{subtype:02x}")}}
        }
        _ => return None,
    })
}

/// Like [`spell_known`], in the forms that every version 2 of the crate bson reads.
pub fn spell_for_bson(tag: i8, data: &[u8]) -> Option<Document> {
    match tag {
        96 => Some(doc! {"$binary": {"base64": base64::encode(data), "subType": "04"}}),
        98 => Some(doc! {"$numberDecimalBytes": Binary(data.strip_prefix(b"d128")?.into())}),
        _ => spell_known(tag, data),
    }
}

/// Replaces each object that spells a typed value, at any depth.
pub fn interpret(value: Value) -> Result<Value, String> {
    match value {
        Value::Array(items) => {
            items.into_iter().map(interpret).collect::<Result<_, _>>().map(Value::Array)
        }
        Value::Document(fields) => typed(&fields).unwrap_or_else(|| {
            let fields = fields.into_iter().map(|(name, it)| Ok((name, interpret(it)?)));
            fields.collect::<Result<_, _>>().map(Value::Document)
        }),
        scalar => Ok(scalar),
    }
}

/// The value that an object spells; `None` if its first field names no type.
pub fn typed(object: &Document) -> Option<Result<Value, String>> {
    let (name, body) = object.iter().next()?;
    let text = body.as_str().unwrap_or_default();
    let value = match name {
        "$oid" => text.parse::<ObjectId>().ok().map(Value::from),
        "$uuid" => text.parse::<Uuid>().ok().map(Value::from),
        "$numberDecimal" => text.parse::<Decimal>().ok().map(Value::from),
        "$numberDecimalBytes" => body
            .as_binary()
            .and_then(|it| Decimal::from_ext(&[b"d128", &it.0[..]].concat()))
            .map(Value::from),
        "$numberInt" | "$numberLong" => text.parse().ok().map(Value::Int),
        "$double" | "$numberDouble" => text.parse().ok().map(Value::Float),
        "$date" => date(body).map(Value::from),
        "$binary" => binary(body),
        "$regularExpression" => regex(body).map(Value::from),
        "$ext" => ext(body),
        JSON_NUMBER => number(text),
        _ => return None,
    };
    let value = value.filter(|_| object.iter().len() == 1);
    Some(value.ok_or_else(|| format!("an invalid or unsupported {name}")))
}

fn date(body: &Value) -> Option<Timestamp> {
    if let Some(text) = body.as_str() {
        return Timestamp::from_text(text);
    }
    let millis = body.as_i64().or_else(|| body["$numberLong"].as_str()?.parse().ok())?;
    Timestamp::from_parts(millis.div_euclid(1000), millis.rem_euclid(1000) as u32 * 1_000_000)
}

/// Refuses the subtype 9, a vector, which a search would not find as an extension.
fn binary(body: &Value) -> Option<Value> {
    let bytes = base64::decode(body.as_str().or(body["base64"].as_str())?)?;
    let subtype = body.as_str().map_or(body["subType"].as_str(), |_| Some("0"))?;
    match u8::from_str_radix(subtype, 16).ok()? {
        0 => Some(Binary(bytes).into()),
        4 if bytes.len() == 16 => Uuid::from_ext(&bytes).map(Value::from),
        9 => None,
        subtype => Some(Value::Ext(SUBTYPED_BINARY, Binary([&[subtype], &bytes[..]].concat()))),
    }
}

fn regex(body: &Value) -> Option<Regex> {
    let mut options = Vec::from_iter(body["options"].as_str()?.chars());
    options.sort_unstable();
    Some(Regex { pattern: body["pattern"].as_str()?.into(), options: String::from_iter(options) })
}

fn ext(body: &Value) -> Option<Value> {
    let data = base64::decode(body["data"].as_str()?)?;
    Some(Value::Ext(body["type"].as_i64()?.try_into().ok()?, Binary(data)))
}

fn number(text: &str) -> Option<Value> {
    match text.contains(['.', 'e', 'E']) {
        true => text.parse().ok().map(Value::Float),
        false => text.parse().map(Value::Int).or_else(|_| text.parse().map(Value::UInt)).ok(),
    }
}
