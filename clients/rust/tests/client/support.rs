//! Nodes for the tests, and the files that all clients share.

use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU16, AtomicU32, Ordering};
use std::sync::LazyLock;
use std::time::{Duration, Instant};
use std::{env, fs};

use nexadb::{Client, Collection, Document, Error, ErrorKind, Result};

/// Runs a command until standard input closes, which also happens if the tests crash.
const SUPERVISOR: &str = r#"folder=$1; shift; "$@" >"$folder/log" 2>&1 & echo $!
read -r keep; kill -KILL $!; wait; [ -n "$keep" ] || rm -rf "$folder""#;

pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests").canonicalize().unwrap().join("../../..")
}

pub fn binary() -> PathBuf {
    env::var_os("NEXADB_BIN").map_or_else(|| root().join(".build/release/nexadb"), PathBuf::from)
}

pub fn conformance(name: &str) -> Vec<Document> {
    let text = fs::read_to_string(root().join("clients/conformance").join(name)).unwrap();
    serde_json::from_str(&text).unwrap()
}

pub fn unique(prefix: &str) -> String {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    format!("{prefix}_{}_{}", std::process::id(), COUNT.fetch_add(1, Ordering::Relaxed))
}

/// Ports of the private block `NEXA_TEST_PORTS=FIRST-LAST`, which no other process takes while
/// their node is down. Without a block the kernel chooses.
pub fn free_ports<const N: usize>() -> [u16; N] {
    static USED: AtomicU16 = AtomicU16::new(0);
    let next = |block: String| {
        let (first, last) = block.split_once('-').unwrap();
        let [first, last] = [first, last].map(|port| port.parse::<u16>().unwrap());
        first + USED.fetch_add(1, Ordering::Relaxed) % (last - first + 1)
    };
    let port = || env::var("NEXA_TEST_PORTS").map_or(0, next);
    let listeners = [(); N].map(|()| TcpListener::bind(("127.0.0.1", port())).unwrap());
    listeners.each_ref().map(|listener| listener.local_addr().unwrap().port())
}

pub struct Node {
    pub folder: PathBuf,
    pub port: u16,
    pub options: Vec<String>,
    /// The supervisor, and the process id of the node.
    process: Option<(Child, String)>,
}

impl Node {
    pub fn new(port: u16, options: &[&str]) -> Self {
        let folder = env::temp_dir().join(unique("nexadb_rust"));
        fs::create_dir_all(&folder).unwrap();
        Self { folder, port, options: options.iter().map(|&it| it.into()).collect(), process: None }
    }

    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    pub fn start(&mut self) {
        let log = self.folder.join("log");
        fs::write(&log, "").unwrap();
        let mut supervisor = Command::new("sh")
            .args(["-c", SUPERVISOR, "sh"])
            .args([&self.folder, &binary()])
            .args(["serve", "--host", "127.0.0.1", "--port", &self.port.to_string()])
            .args(["--admin-port", "off", "--threads", "1", "--workers", "2", "--memory", "64MiB"])
            .args(["--data-dir".into(), self.folder.join("data")])
            .args(&self.options)
            .env_clear()
            .envs(env::vars().filter(|(name, _)| !name.starts_with("NEXADB_")))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let id = BufReader::new(supervisor.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        self.process = Some((supervisor, id));
        let started = Instant::now();
        loop {
            let text = fs::read_to_string(&log).unwrap();
            let rest = text.split_once("listening on 127.0.0.1:").map(|(_, rest)| rest);
            if let Some((port, _)) = rest.and_then(|rest| rest.split_once(',')) {
                self.port = port.parse().unwrap();
                return;
            }
            assert!(started.elapsed().as_secs() < 60, "the node did not start: {text}");
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    pub fn signal(&self, name: &str) {
        let script = format!("kill -{name} {}", self.process.as_ref().unwrap().1);
        assert!(Command::new("sh").args(["-c", &script]).status().unwrap().success());
    }

    /// Kills the node and keeps its data.
    pub fn kill(&mut self) {
        let (mut supervisor, _) = self.process.take().unwrap();
        std::io::Write::write_all(supervisor.stdin.as_mut().unwrap(), b"keep\n").unwrap();
        supervisor.wait().unwrap();
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if self.process.is_some() {
            self.kill();
        }
        fs::remove_dir_all(&self.folder).unwrap();
    }
}

/// The node that tests with their own collections share.
pub static NODE: LazyLock<Node> = LazyLock::new(|| {
    let mut node = Node::new(0, &["--max-transactions", "64"]);
    node.start();
    node
});

pub fn client_of(hosts: &str, options: &str) -> Client {
    Client::new(format!("nexadb://{hosts}?{options}").parse().unwrap()).unwrap()
}

pub fn client(options: &str) -> Client {
    client_of(&NODE.address(), options)
}

pub fn collection<T>() -> Collection<T> {
    client("").collection(&unique("c"))
}

#[track_caller]
pub fn fails<T>(result: Result<T>, kind: ErrorKind, mentions: &str) -> Error {
    let Err(error) = result else { panic!("expected {kind:?} with {mentions:?}") };
    assert!(error.kind() == kind && error.to_string().contains(mentions), "{error:?}");
    error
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
