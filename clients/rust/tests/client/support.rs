//! Nodes for the tests, and the files that all clients share.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{LazyLock, Mutex, Once};

use nexadb::{Client, Collection, Document, Error, ErrorKind, Result};

pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests").canonicalize().unwrap().join("../../..")
}

pub fn conformance(name: &str) -> Vec<Document> {
    let text = fs::read_to_string(root().join("clients/conformance").join(name)).unwrap();
    serde_json::from_str(&text).unwrap()
}

pub fn unique(prefix: &str) -> String {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    format!("{prefix}_{}_{}", std::process::id(), COUNT.fetch_add(1, Ordering::Relaxed))
}

/// Sends a request to `Tests/e2e/rig/launcher.py`, and returns its results. The launcher kills its
/// nodes when this process exits.
pub fn launch(command: &str, arguments: &[impl AsRef<str>]) -> Vec<String> {
    static LAUNCHER: LazyLock<Mutex<Child>> = LazyLock::new(|| {
        let mut launcher = Command::new(root().join("Tests/e2e/launcher.sh"));
        Mutex::new(launcher.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap())
    });
    let request = arguments.iter().fold(command.to_owned(), |line, it| line + "\t" + it.as_ref());
    let response = {
        let mut launcher = LAUNCHER.lock().unwrap();
        writeln!(launcher.stdin.as_mut().unwrap(), "{request}").unwrap();
        BufReader::new(launcher.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap()
    };
    assert!(response.starts_with("ok"), "{response}");
    response.split('\t').skip(1).map(String::from).collect()
}

pub struct Node {
    pub address: String,
    pub folder: String,
}

impl Node {
    /// A node that is not started yet.
    pub fn create() -> Self {
        let [address, folder] = launch("node", &[""; 0]).try_into().unwrap();
        Self { address, folder }
    }

    pub fn start(self, flags: &[&str]) -> Self {
        launch("start", &[&[self.address.as_str()], flags].concat());
        self
    }
}

/// The node that tests with their own collections share.
pub static NODE: LazyLock<Node> =
    LazyLock::new(|| Node::create().start(&["--max-transactions", "64"]));

pub fn client_of(hosts: &str, options: &str) -> Client {
    Client::new(format!("nexadb://{hosts}?{options}").parse().unwrap()).unwrap()
}

pub fn client(options: &str) -> Client {
    client_of(&NODE.address, options)
}

pub fn collection<T: serde::de::DeserializeOwned>() -> Collection<T> {
    client("").collection(&unique("c"))
}

#[track_caller]
pub fn fails<T>(result: Result<T>, kind: ErrorKind, mentions: &str) -> Error {
    let Err(error) = result else { panic!("expected {kind:?} with {mentions:?}") };
    assert!(error.kind() == kind && error.to_string().contains(mentions), "{error:?}");
    error
}

struct Warnings(Mutex<Vec<String>>);

impl log::Log for Warnings {
    fn enabled(&self, _: &log::Metadata) -> bool {
        true
    }

    fn log(&self, record: &log::Record) {
        self.0.lock().unwrap().push(record.args().to_string());
    }

    fn flush(&self) {}
}

/// The warnings of all tests since the first call, which installs the logger.
pub fn warnings() -> Vec<String> {
    static WARNINGS: Warnings = Warnings(Mutex::new(Vec::new()));
    static INSTALL: Once = Once::new();
    INSTALL.call_once(|| {
        assert!(log::set_logger(&WARNINGS).is_ok());
        log::set_max_level(log::LevelFilter::Warn);
    });
    WARNINGS.0.lock().unwrap().clone()
}

/// Waits until an expression, which may await, is true.
macro_rules! eventually {
    ($condition:expr) => {{
        let started = std::time::Instant::now();
        while !$condition {
            assert!(started.elapsed().as_secs() < 90, "never true: {}", stringify!($condition));
            tokio::time::sleep(std::time::Duration::from_millis(25)).await;
        }
    }};
}

pub(crate) use eventually;
