//! Connection strings, as `docs/reference/connection-strings.md` defines them. URL parsers do not
//! accept several hosts. No error quotes text from before the `?`, which could be the password.

use std::net::Ipv6Addr;
use std::str::FromStr;
use std::time::Duration;

use serde::de::{value, DeserializeOwned};

use crate::{Address, Credentials, Error, Options, Result, TlsOptions, WriteConcern};

type Setter = fn(&mut Parsed, &str) -> Result<(), String>;

const SETTERS: &[(&str, Setter)] = &[
    ("readPreference", |p, text| word(text).map(|it| p.options.read_preference = it)),
    ("readConcern", |p, text| word(text).map(|it| p.options.read_concern = it)),
    ("maxStalenessSeconds", |p, text| millis(text).map(|it| p.options.max_staleness = it * 1000)),
    ("localThresholdMS", |p, text| millis(text).map(|it| p.options.local_threshold = it)),
    ("timeoutMS", |p, text| millis(text).map(|it| p.options.timeout = it)),
    ("serverSelectionTimeoutMS", |p, text| {
        millis(text).map(|it| p.options.server_selection_timeout = it)
    }),
    ("connectTimeoutMS", |p, text| millis(text).map(|it| p.options.connect_timeout = it)),
    ("poolSize", |p, text| number(text).map(|it| p.options.pool_size = it as usize)),
    ("maxQueue", |p, text| number(text).map(|it| p.options.max_queue = it as usize)),
    ("retryReads", |p, text| switch(text).map(|it| p.options.retry_reads = it)),
    ("retryWrites", |p, text| switch(text).map(|it| p.options.retry_writes = it)),
    ("durability", |p, text| word(text).map(|it| p.options.durability = Some(it))),
    ("w", |p, text| write_concern(text).map(|it| p.options.write_concern = Some(it))),
    ("wtimeoutMS", |p, text| millis(text).map(|it| p.options.write_concern_timeout = it)),
    ("compress", |p, text| either(text, "lz4", "none").map(|it| p.options.compress = it)),
    ("appName", |p, text| string(text).map(|it| p.options.app_name = it)),
    ("verbatim", |p, text| switch(text).map(|it| p.options.verbatim = it)),
    ("tls", |p, text| switch(text).map(|it| p.uses_tls = Some(it))),
    ("tlsCAFile", |p, text| string(text).map(|it| p.tls.ca_file = it)),
    ("tlsCertFile", |p, text| string(text).map(|it| p.tls.cert_file = it)),
    ("tlsKeyFile", |p, text| string(text).map(|it| p.tls.key_file = it)),
    ("tlsInsecure", |p, text| switch(text).map(|it| p.tls.insecure = it)),
];

#[derive(Default)]
struct Parsed {
    options: Options,
    uses_tls: Option<bool>,
    tls: TlsOptions,
    /// The first option that configures TLS, and so turns it on.
    tls_option: Option<&'static str>,
}

/// Parses `nexadb://[user[:password]@]host[:port][,...][/database][?option=value[&...]]`.
impl FromStr for Options {
    type Err = Error;

    fn from_str(uri: &str) -> Result<Self> {
        let options = parse(uri).map_err(Error::configuration)?;
        options.validate().map(|()| options)
    }
}

impl FromStr for Address {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        address(text, "the host").map_err(Error::configuration)
    }
}

fn parse(uri: &str) -> Result<Options, String> {
    let (scheme, rest) = uri.trim_matches([' ', '\t', '\r', '\n']).split_once("://").unzip();
    let (is_secure, rest) = match (scheme.map(str::to_ascii_lowercase).as_deref(), rest) {
        (Some("nexadb"), Some(rest)) => (false, rest),
        (Some("nexadbs"), Some(rest)) => (true, rest),
        _ => return Err("the scheme must be nexadb:// or nexadbs://".into()),
    };
    if rest.contains('#') {
        return Err("an address cannot contain '#': write %23".into());
    }
    let (rest, query) = split(rest, '?');
    let (authority, path) = split(rest, '/');
    if path.contains('@') || query.split('&').any(|pair| split(pair, '=').0.contains('@')) {
        return Err("the user or password contains '/' or '?': write %2F or %3F".into());
    }
    let (login, hosts) = authority.rsplit_once('@').unzip();
    let credentials = login.map(credentials).transpose()?;
    let mut addresses = Vec::new();
    for (index, text) in hosts.unwrap_or(authority).split(',').enumerate() {
        let address = address(text, &format!("host {}", index + 1))?;
        if !addresses.contains(&address) {
            addresses.push(address);
        }
    }
    let database = Some(unescape(path, "the database")?).filter(|name| !name.is_empty());
    let Parsed { options, uses_tls, tls, tls_option } = parse_query(query)?;
    let tls = match (uses_tls, is_secure.then_some("nexadbs://").or(tls_option)) {
        (Some(false), Some(reason)) => return Err(format!("{reason} contradicts tls=false")),
        (Some(false) | None, None) => None,
        _ => Some(tls),
    };
    Ok(Options { hosts: addresses, credentials, database, tls, ..options })
}

fn parse_query(query: &str) -> Result<Parsed, String> {
    let (mut parsed, mut seen) = (Parsed::default(), Vec::new());
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (name, text) = split(pair, '=');
        if name.is_empty() {
            return Err("an option has no name".into());
        }
        let Some(&(name, set)) = SETTERS.iter().find(|(known, _)| *known == name) else {
            let hint = suggestion(name, SETTERS.iter().map(|(known, _)| *known));
            return Err(format!("unknown option {name:?}{hint}"));
        };
        if seen.contains(&name) {
            return Err(format!("{name} is given twice"));
        }
        seen.push(name);
        if name.starts_with("tls") && name != "tls" {
            parsed.tls_option.get_or_insert(name);
        }
        set(&mut parsed, &unescape(text, name)?).map_err(|why| format!("invalid {name}: {why}"))?;
    }
    Ok(parsed)
}

fn credentials(login: &str) -> Result<Credentials, String> {
    let (username, password) = login.split_once(':').map_or((login, None), |(u, p)| (u, Some(p)));
    if username.is_empty() {
        return Err("there is no user before '@'".into());
    }
    if login.contains('@') || password.is_some_and(|password| password.contains(':')) {
        return Err("the user or password contains '@' or ':': write %40 or %3A".into());
    }
    let password = password.map(|password| unescape(password, "the password")).transpose()?;
    Ok(Credentials::Password { username: unescape(username, "the user")?, password })
}

fn address(text: &str, what: &str) -> Result<Address, String> {
    let (host, rest) = match text.strip_prefix('[').and_then(|text| text.split_once(']')) {
        Some((inner, rest)) => (ipv6(inner), rest),
        None => {
            let (name, rest) = text.split_at(text.find(':').unwrap_or(text.len()));
            let is_valid = is_token(name, "._-") && !name.starts_with(['.', '-']);
            (is_valid.then(|| name.to_ascii_lowercase()), rest)
        }
    };
    let port = rest.strip_prefix(':').filter(|port| !port.contains(':'));
    let Some(host) = host.filter(|_| rest.is_empty() || port.is_some()) else {
        return Err(format!(
            "{what} is not a name, an IPv4 address or an IPv6 address in brackets"
        ));
    };
    match port.map_or(Ok(Address::DEFAULT_PORT.into()), number) {
        Ok(port @ 1..=65_535) => Ok(Address { host, port: port as u16 }),
        _ => Err(format!("the port of {what} is not a number from 1 to 65535")),
    }
}

/// Accepts a zone after `%25` (RFC 6874) or after `%`.
fn ipv6(text: &str) -> Option<String> {
    let (ip, zone) = split(text, '%');
    ip.parse::<Ipv6Addr>().ok()?;
    let zone = zone.strip_prefix("25").filter(|rest| !rest.is_empty()).unwrap_or(zone);
    match ip.to_ascii_lowercase() {
        ip if ip.len() == text.len() => Some(ip),
        ip => is_token(zone, "._~-").then(|| format!("{ip}%{zone}")),
    }
}

fn is_token(text: &str, signs: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || signs.contains(c))
}

fn split(text: &str, separator: char) -> (&str, &str) {
    text.split_once(separator).unwrap_or((text, ""))
}

fn unescape(text: &str, what: &str) -> Result<String, String> {
    let mut parts = text.split('%');
    let mut bytes = Vec::from(parts.next().unwrap_or_default());
    for part in parts {
        let digits = part.get(..2).filter(|digits| !digits.starts_with('+'));
        let byte = digits.and_then(|digits| u8::from_str_radix(digits, 16).ok());
        bytes.push(byte.ok_or_else(|| format!("invalid escape in {what}: write % as %25"))?);
        bytes.extend(part[2..].bytes());
    }
    String::from_utf8(bytes).map_err(|_| format!("the escapes in {what} are not UTF-8"))
}

fn number(text: &str) -> Result<u32, String> {
    let number = text.parse::<i32>().ok().filter(|_| !text.starts_with(['+', '-']));
    number.map(i32::unsigned_abs).ok_or_else(|| "expected an integer from 0 to 2147483647".into())
}

fn millis(text: &str) -> Result<Duration, String> {
    number(text).map(|count| Duration::from_millis(count.into()))
}

fn either(text: &str, yes: &str, no: &str) -> Result<bool, String> {
    (text == yes || text == no).then_some(text == yes).ok_or(format!("expected {yes} or {no}"))
}

fn switch(text: &str) -> Result<bool, String> {
    either(text, "true", "false")
}

fn string<T: From<String>>(text: &str) -> Result<Option<T>, String> {
    (!text.is_empty()).then(|| Some(text.to_owned().into())).ok_or_else(|| "it is empty".into())
}

fn word<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    T::deserialize(value::StrDeserializer::<value::Error>::new(text)).map_err(|e| e.to_string())
}

fn write_concern(text: &str) -> Result<WriteConcern, String> {
    match text {
        "majority" => Ok(WriteConcern::Majority),
        _ => number(text).map(WriteConcern::Nodes).map_err(|why| why + ", or majority"),
    }
}

/// A hint with the known name that is at most two edits from `name`, if there is one.
pub(crate) fn suggestion<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> String {
    let nearest = known.map(|known| (edit_distance(name, known), known)).min();
    let nearest = nearest.filter(|(distance, _)| *distance <= 2);
    nearest.map(|(_, known)| format!("; did you mean {known}?")).unwrap_or_default()
}

/// The Levenshtein distance, ignoring case.
fn edit_distance(left: &str, right: &str) -> usize {
    let mut row = Vec::from_iter(0..=right.len());
    for a in left.bytes() {
        let mut diagonal = row[0];
        row[0] += 1;
        for (index, b) in right.bytes().enumerate() {
            let replaced = diagonal + usize::from(!a.eq_ignore_ascii_case(&b));
            diagonal = row[index + 1];
            row[index + 1] = replaced.min(diagonal + 1).min(row[index] + 1);
        }
    }
    row[right.len()]
}
