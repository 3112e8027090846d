//! The options of a client. `uri.rs` reads them from a connection string.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize, Serializer};

use crate::model::{Durability, ReadConcern};
use crate::{Error, Result};

/// The options of a [`Client`](crate::Client). Parse a connection string, then change any field.
///
/// Each field names its option in a connection string, and its default.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Options {
    /// The nodes to contact first. The other members are discovered.
    pub hosts: Vec<Address>,
    /// The login.
    pub credentials: Option<Credentials>,
    /// The default database; `default` if unset.
    pub database: Option<String>,
    /// `nexadbs://`, `tls=true` or any TLS option: the TLS options, or `None` for plaintext.
    pub tls: Option<TlsOptions>,
    /// `readPreference=primary`: the nodes that serve reads.
    pub read_preference: ReadPreference,
    /// `readConcern`: the consistency level of reads; by default the node's.
    pub read_concern: ReadConcern,
    /// `maxStalenessSeconds=0`: how far a follower may lag; zero for no bound.
    pub max_staleness: Duration,
    /// `localThresholdMS=15`: how much slower than the fastest node another may be to serve reads.
    pub local_threshold: Duration,
    /// `timeoutMS=30000`: the time limit of an operation with all its retries; zero for none.
    pub timeout: Duration,
    /// `serverSelectionTimeoutMS=10000`: how long an operation waits for a suitable node; zero for
    /// its whole time limit.
    pub server_selection_timeout: Duration,
    /// `connectTimeoutMS=10000`: the time limit of connecting and logging in; zero for none.
    pub connect_timeout: Duration,
    /// `poolSize=1`: the connections to each node, 1 to 1,000.
    pub pool_size: usize,
    /// `maxQueue=10000`: the operations that may wait at once. Further ones fail immediately.
    pub max_queue: usize,
    /// `retryReads=true`: retries a read whose connection was lost.
    pub retry_reads: bool,
    /// `retryWrites=true`: retries a write whose connection was lost. It is applied only once.
    pub retry_writes: bool,
    /// `durability`: when a write is acknowledged; by default the node's setting.
    pub durability: Option<Durability>,
    /// `w`: the write concern; by default the node's setting.
    pub write_concern: Option<WriteConcern>,
    /// `wtimeoutMS=0`: how long to wait for the write concern; zero for the whole time limit.
    pub write_concern_timeout: Duration,
    /// `compress=none`: whether to compress large payloads with `lz4`.
    pub compress: bool,
    /// `appName`: a name for the node's log.
    pub app_name: Option<String>,
    /// `verbatim=false`: documents have only `_id` and the program's own fields, and the node
    /// generates ObjectIds.
    pub verbatim: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            hosts: vec![Address { host: "localhost".into(), port: Address::DEFAULT_PORT }],
            credentials: None,
            database: None,
            tls: None,
            read_preference: ReadPreference::Primary,
            read_concern: ReadConcern::NodeDefault,
            max_staleness: Duration::ZERO,
            local_threshold: Duration::from_millis(15),
            timeout: Duration::from_secs(30),
            server_selection_timeout: Duration::from_secs(10),
            connect_timeout: Duration::from_secs(10),
            pool_size: 1,
            max_queue: 10_000,
            retry_reads: true,
            retry_writes: true,
            durability: None,
            write_concern: None,
            write_concern_timeout: Duration::ZERO,
            compress: false,
            app_name: None,
            verbatim: false,
        }
    }
}

impl Options {
    /// Returns a warning for each option that is valid but dangerous. A new client logs them.
    pub fn warnings(&self) -> Vec<&'static str> {
        let is_insecure = self.tls.as_ref().is_some_and(|tls| tls.insecure);
        Vec::from_iter(is_insecure.then_some("tlsInsecure: certificates are not verified"))
    }

    pub(crate) fn validate(&self) -> Result<()> {
        let is_unpaired = |tls: &TlsOptions| tls.cert_file.is_some() != tls.key_file.is_some();
        let problem = if self.hosts.is_empty() {
            "there is no host"
        } else if !self.database.as_deref().is_none_or(is_name) {
            "the database name must match [A-Za-z_][A-Za-z0-9_.-]* and have at most 120 bytes"
        } else if !(1..=1000).contains(&self.pool_size) {
            "poolSize must be from 1 to 1000"
        } else if self.max_queue == 0 {
            "maxQueue must be at least 1"
        } else if self.write_concern == Some(WriteConcern::Nodes(0)) {
            "w must be at least 1"
        } else if self.tls.as_ref().is_some_and(is_unpaired) {
            "tlsCertFile and tlsKeyFile must be given together"
        } else {
            return Ok(());
        };
        Err(Error::configuration(problem))
    }
}

fn is_name(name: &str) -> bool {
    name.len() <= 120
        && name.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte))
}

/// The address of a node. It parses from `host`, `host:port` or `[ipv6]:port`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Address {
    /// A name or an IP address, without brackets.
    pub host: String,
    /// The TCP port.
    pub port: u16,
}

impl Address {
    /// The port of an address that names none.
    pub const DEFAULT_PORT: u16 = 6970;
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// A login. Its `Debug` output omits the secret.
#[derive(Clone, PartialEq, Eq)]
pub enum Credentials {
    /// A user name and a password.
    Password {
        /// The name of the user.
        username: String,
        /// The password.
        password: Option<String>,
    },
    /// The API key of a user.
    ApiKey(String),
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Password { username, .. } => {
                f.debug_struct("Password").field("username", username).finish_non_exhaustive()
            }
            Self::ApiKey(_) => f.write_str("ApiKey(..)"),
        }
    }
}

/// The options of TLS 1.3. The files are in PEM.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TlsOptions {
    /// `tlsCAFile`: the only CAs to trust; by default those of the system.
    pub ca_file: Option<PathBuf>,
    /// `tlsCertFile`: the client's certificate chain.
    pub cert_file: Option<PathBuf>,
    /// `tlsKeyFile`: the client's private key.
    pub key_file: Option<PathBuf>,
    /// `tlsInsecure=false`: accepts any certificate.
    pub insecure: bool,
}

/// The nodes that serve a read. On every node, a client reads its own writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ReadPreference {
    /// The leader.
    Primary,
    /// The leader, or a follower if there is no leader.
    PrimaryPreferred,
    /// A follower. A node without a cluster counts as one.
    Secondary,
    /// A follower, or the leader if there is no follower.
    SecondaryPreferred,
    /// Any node within `localThresholdMS` of the fastest.
    Nearest,
}

/// The nodes that must have a write before it is acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteConcern {
    /// This many nodes, including the leader.
    Nodes(u32),
    /// Enough nodes that every later leader has it.
    Majority,
}

impl Serialize for WriteConcern {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Nodes(count) => serializer.serialize_u32(*count),
            Self::Majority => serializer.serialize_str("majority"),
        }
    }
}
