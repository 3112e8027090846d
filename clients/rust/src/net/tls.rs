//! TLS 1.3 with OpenSSL.

use std::path::Path;
use std::pin::Pin;

use openssl::ssl::{SslConnector, SslFiletype, SslMethod, SslVerifyMode, SslVersion};
use openssl::x509::store::X509StoreBuilder;
use openssl::x509::X509VerifyResult;
use tokio::net::TcpStream;
use tokio_openssl::SslStream;

use super::socket::lost;
use crate::{Error, Result, TlsOptions};

pub struct Tls(SslConnector);

impl Tls {
    /// Reads the files, so that a wrong one is reported when the client is created.
    pub fn new(options: &TlsOptions) -> Result<Self> {
        let failed = |error| Error::configuration(format_args!("cannot set up TLS: {error}"));
        let unusable = |option: &str, path: &Path, error| {
            Error::configuration(format_args!("cannot use {option} {}: {error}", path.display()))
        };
        let mut builder = SslConnector::builder(SslMethod::tls_client()).map_err(failed)?;
        builder.set_min_proto_version(Some(SslVersion::TLS1_3)).map_err(failed)?;
        if let Some(path) = &options.ca_file {
            // An empty store drops the CAs of the system.
            builder.set_cert_store(X509StoreBuilder::new().map_err(failed)?.build());
            builder.set_ca_file(path).map_err(|error| unusable("tlsCAFile", path, error))?;
        }
        if let (Some(cert), Some(key)) = (&options.cert_file, &options.key_file) {
            builder
                .set_certificate_chain_file(cert)
                .map_err(|e| unusable("tlsCertFile", cert, e))?;
            let loaded = builder.set_private_key_file(key, SslFiletype::PEM);
            let matched = loaded.and_then(|()| builder.check_private_key());
            matched.map_err(|error| unusable("tlsKeyFile", key, error))?;
        }
        if options.insecure {
            builder.set_verify(SslVerifyMode::NONE);
        }
        Ok(Self(builder.build()))
    }

    pub async fn connect(&self, host: &str, tcp: TcpStream) -> Result<SslStream<TcpStream>> {
        // The zone of an IPv6 address is not part of the name in a certificate.
        let name = host.split('%').next().unwrap_or(host);
        let ssl = self.0.configure().and_then(|session| session.into_ssl(name));
        let mut stream = ssl.and_then(|ssl| SslStream::new(ssl, tcp)).map_err(lost)?;
        match (Pin::new(&mut stream).connect().await, stream.ssl().verify_result()) {
            (Ok(()), _) => Ok(stream),
            (Err(error), X509VerifyResult::OK) => Err(lost(format_args!("TLS handshake: {error}"))),
            (Err(_), reason) => Err(lost(format_args!("invalid certificate: {reason}"))),
        }
    }
}
