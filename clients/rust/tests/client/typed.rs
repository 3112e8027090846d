//! Decimals, UUIDs, ObjectIds and regular expressions.

use nexadb::{from_value, to_value, Binary, Decimal, ObjectId, Regex, Uuid, Value};

#[test]
fn typed_values_have_the_documented_bytes() {
    let ext = |tag, parts: &[&[u8]]| Value::Ext(tag, Binary(parts.concat()));
    let id = "00000000-0000-0000-0000-0000000000ff";
    let values = (
        "12.50".parse::<Decimal>().unwrap(),
        id.parse::<Uuid>().unwrap(),
        "0000000000000000000000FF".parse::<ObjectId>().unwrap(),
        Regex { pattern: "^a".into(), options: "i".into() },
    );
    let stored = Value::Array(vec![
        ext(98, &[b"d128\xe2\x04", &[0; 12], b"\x3c\x30"]),
        ext(96, &[&[0; 15], b"\xff"]),
        ext(97, &[&[0; 11], b"\xff"]),
        ext(99, &[b"^a\0i"]),
    ]);
    assert_eq!(to_value(&values).unwrap(), stored);
    assert_eq!(from_value::<(Decimal, Uuid, ObjectId, Regex)>(&stored).unwrap(), values);
    assert_eq!(values.1.to_string(), id);
    assert!("+00000000000000000000000".parse::<ObjectId>().is_err());
}

#[test]
fn a_decimal_is_exact_or_refused() {
    let shown = |text: &str| text.parse::<Decimal>().ok().map(|number| number.to_string());
    for text in
        ["0.000001", "1E-7", "-0", "12.00", "1.0E+6112", "-Infinity", "NaN", &"9".repeat(34)]
    {
        assert_eq!(shown(text).as_deref(), Some(text));
    }
    for (text, expected) in
        [("+.5", "0.5"), ("0e9999", "0E+6111"), ("1E6112", "1.0E+6112"), ("10E-6177", "1E-6176")]
    {
        assert_eq!(shown(text).as_deref(), Some(expected));
    }
    for text in ["1E6145", "1E-6177", "", ".", "1e", "1.2.3", &"1".repeat(35)] {
        assert_eq!(shown(text), None);
    }
}
