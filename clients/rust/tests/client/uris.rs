//! Runs `clients/conformance/uris.json`.

use nexadb::{doc, to_value, Client, Credentials, Document, ErrorKind, Options, Value};

use crate::support::{conformance, fails};

/// The options by their names in a connection string.
fn by_name(options: &Options) -> Document {
    let ms = |duration: std::time::Duration| duration.as_millis() as u64;
    let path = |path: Option<std::path::PathBuf>| path.map(|path| path.display().to_string());
    let tls = options.tls.clone().unwrap_or_default();
    doc! {
        "readPreference": to_value(&options.read_preference).unwrap(),
        "readConcern": to_value(&options.read_concern).ok(),
        "durability": to_value(&options.durability).unwrap(),
        "w": to_value(&options.write_concern).unwrap(),
        "maxStalenessSeconds": options.max_staleness.as_secs(),
        "localThresholdMS": ms(options.local_threshold),
        "timeoutMS": ms(options.timeout),
        "serverSelectionTimeoutMS": ms(options.server_selection_timeout),
        "connectTimeoutMS": ms(options.connect_timeout),
        "wtimeoutMS": ms(options.write_concern_timeout),
        "poolSize": options.pool_size,
        "maxQueue": options.max_queue,
        "retryReads": options.retry_reads,
        "retryWrites": options.retry_writes,
        "compress": if options.compress { "lz4" } else { "none" },
        "appName": options.app_name.clone(),
        "verbatim": options.verbatim,
        "tls": options.tls.is_some(),
        "tlsCAFile": path(tls.ca_file),
        "tlsCertFile": path(tls.cert_file),
        "tlsKeyFile": path(tls.key_file),
        "tlsInsecure": tls.insecure,
    }
}

#[test]
fn every_shared_address_is_parsed_or_refused() {
    for case in conformance("uris.json") {
        let parsed = case["uri"].as_str().unwrap().parse::<Options>();
        assert!(!format!("{parsed:?}").contains("secret"), "{parsed:?}");
        assert_eq!(Some(parsed.is_ok()), case["valid"].as_bool(), "{case:?}: {parsed:?}");
        let Ok(options) = &parsed else {
            let text = fails(parsed, ErrorKind::Configuration, "").to_string().to_lowercase();
            assert!(
                text.contains(&case["mentions"].as_str().unwrap().to_lowercase()),
                "{case:?}: {text}"
            );
            continue;
        };
        let (username, password) = match options.credentials.clone() {
            Some(Credentials::Password { username, password }) => (Some(username), password),
            _ => (None, None),
        };
        let hosts = options.hosts.iter().map(|it| doc! {"host": &it.host, "port": it.port});
        let actual = doc! {
            "hosts": Vec::from_iter(hosts), "username": username, "password": password,
            "database": options.database.clone(), "warnings": options.warnings().len(),
        };
        actual.iter().for_each(|(name, value)| assert_eq!(value, &case[name], "{case:?}"));
        let mut expected = by_name(&Options::default());
        expected.insert("tls", case["tls"].clone());
        for (name, value) in case["options"].as_document().unwrap().iter() {
            expected.insert(name, Value::clone(value));
        }
        assert_eq!(by_name(options), expected);
    }
}

#[test]
fn options_that_cannot_work_are_refused() {
    let mut options = Options::default();
    options.hosts.clear();
    fails(Client::new(options), ErrorKind::Configuration, "no host");
    fails(Client::new(Options::default()), ErrorKind::Configuration, "Tokio");
}
