//! Opens a socket to a node and logs in.

use std::fmt::Display;
use std::pin::pin;
use std::time::Duration;

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

use super::resolver::Resolver;
use super::time::Deadline;
use crate::wire::fields::Fields;
use crate::wire::frame::{Frame, Framing};
use crate::wire::types::OLDEST_NODE;
use crate::{Address, Credentials, Document, Error, ErrorKind, Options, RequestType, Result};

/// Every node since [`OLDEST_NODE`] grants them.
const FEATURES: &str =
    "request_id token stream compact duplicate op_id guard traceparent transactions collation";
const READ_BYTES: usize = 64 << 10;

pub trait Io: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

pub fn lost(cause: impl Display) -> Error {
    Error::new(ErrorKind::Connection, format_args!("connection failed: {cause}"))
}

/// The response to CONNECT.
#[derive(Default)]
pub struct Greeting {
    pub framing: Framing,
    /// How long the node retains an `op_id`.
    pub op_id_window: Duration,
    pub fields: Document,
}

impl Greeting {
    fn new(fields: Document, wants_lz4: bool) -> Result<Self> {
        check_version(fields["version"].as_str().unwrap_or("unknown"))?;
        let mut this = Self { fields, ..Self::default() };
        if let Some(max_frame) = this.fields["max_frame"].as_u64() {
            this.framing.max_frame = max_frame.min(i32::MAX as u64) as usize;
        }
        this.framing.lz4 = wants_lz4;
        this.op_id_window =
            Duration::from_secs(this.fields["op_id_window_s"].as_u64().unwrap_or(0));
        Ok(this)
    }

    /// Whether the node redirects the databases that it has never had.
    pub fn has_directory(&self) -> bool {
        self.fields["directory"].as_bool() == Some(true)
    }
}

/// Refuses a node older than [`OLDEST_NODE`]. A suffix such as `-rc.1` does not count.
fn check_version(version: &str) -> Result<()> {
    let numbers = version.split(['.', '-', '+']).map_while(|part| part.parse::<u32>().ok());
    if numbers.ge(OLDEST_NODE) {
        return Ok(());
    }
    let [major, minor, patch] = OLDEST_NODE;
    let message = format!(
        "the node has version {version}, and this client needs {major}.{minor}.{patch} or newer: \
         upgrade the nodes first"
    );
    Err(Error::new(ErrorKind::Protocol, message))
}

/// A socket with its unparsed input.
pub struct Socket {
    pub io: Box<dyn Io>,
    pub input: BytesMut,
    pub greeting: Greeting,
}

impl Socket {
    pub async fn send(
        &mut self,
        kind: RequestType,
        id: Option<u32>,
        fields: &Fields,
    ) -> Result<()> {
        let mut out = Vec::new();
        fields.check()?;
        self.greeting.framing.write(&mut out, kind, id, false, |out| fields.write(out))?;
        self.io.write_all(&out).await.map_err(lost)
    }

    /// Returns the next frame. Fails if no byte arrives for `silence_max`, unless that is zero.
    pub async fn receive(&mut self, silence_max: Duration) -> Result<Frame> {
        loop {
            if let Some(frame) = self.greeting.framing.read(&mut self.input)? {
                return Ok(frame);
            }
            Deadline::after(silence_max).limit(pin!(fill(&mut self.io, &mut self.input))).await?;
        }
    }
}

/// Reads more input. The buffer grows with the bytes that arrive, not with an announced length.
pub async fn fill(io: &mut (impl AsyncRead + Unpin), input: &mut BytesMut) -> Result<()> {
    if input.capacity() - input.len() < READ_BYTES / 4 {
        input.reserve(READ_BYTES.max(input.len()));
    }
    match io.read_buf(input).await.map_err(lost)? {
        0 => Err(lost("closed by the node")),
        _ => Ok(()),
    }
}

/// What all connections of a client are opened with.
pub struct Connector {
    login: Fields,
    resolver: Resolver,
    timeout: Duration,
    wants_lz4: bool,
    #[cfg(feature = "tls")]
    tls: Option<super::tls::Tls>,
}

impl Connector {
    pub fn new(options: &Options) -> Result<Self> {
        if options.tls.is_some() && !cfg!(feature = "tls") {
            return Err(Error::configuration("TLS needs the feature `tls` of this crate"));
        }
        let features = FEATURES.split(' ').chain(options.verbatim.then_some("verbatim"));
        let mut login = Fields::default();
        login.set("client", options.app_name.as_deref().unwrap_or("nexadb-rust"));
        login.set("version", env!("CARGO_PKG_VERSION"));
        login.set("dialect", "plain");
        login.set("features", &Vec::from_iter(features.chain(options.compress.then_some("lz4"))));
        login.set_some("database", options.database.as_deref());
        match &options.credentials {
            Some(Credentials::Password { username, password }) => {
                login.set("username", username.as_str());
                login.set_some("password", password.as_deref());
            }
            Some(Credentials::ApiKey(key)) => login.set("api_key", key.as_str()),
            None => {}
        }
        login.check().map_err(Error::configuration)?;
        Ok(Self {
            login,
            resolver: Resolver::default(),
            timeout: options.connect_timeout,
            wants_lz4: options.compress,
            #[cfg(feature = "tls")]
            tls: options.tls.as_ref().map(super::tls::Tls::new).transpose()?,
        })
    }

    pub async fn connect(&self, address: &Address) -> Result<Socket> {
        let connecting = async {
            let io = self.open(address).await?;
            let mut socket = Socket { io, input: BytesMut::new(), greeting: Greeting::default() };
            socket.send(RequestType::Connect, None, &self.login).await?;
            socket.greeting =
                Greeting::new(socket.receive(Duration::ZERO).await?.decode()?, self.wants_lz4)?;
            Ok(socket)
        };
        Deadline::after(self.timeout).limit(pin!(connecting)).await
    }

    async fn open(&self, address: &Address) -> Result<Box<dyn Io>> {
        let addresses = self.resolver.resolve(address).await?;
        let tcp = TcpStream::connect(&addresses[..]).await.map_err(lost)?;
        tcp.set_nodelay(true).map_err(lost)?;
        #[cfg(feature = "tls")]
        if let Some(tls) = &self.tls {
            return Ok(Box::new(tls.connect(&address.host, tcp).await?));
        }
        Ok(Box::new(tcp))
    }
}
