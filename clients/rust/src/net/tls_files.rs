//! The TLS configuration of a client, which follows its CA, certificate and key files.
//!
//! The files are replaced as a set, and only by a usable one. A new connection costs one `stat` for
//! each file. Rejected files are read again each time, because a certificate can become valid.

use std::fmt::Display;
use std::fs;
use std::path::{self, Path};
use std::time::SystemTime;

use openssl::asn1::Asn1Time;
use openssl::dh::Dh;
use openssl::error::ErrorStack;
use openssl::pkey::PKey;
use openssl::ssl::{
    SslConnector, SslContextBuilder, SslFiletype, SslMethod, SslVerifyMode, SslVersion,
};
use openssl::x509::store::X509StoreBuilder;
use openssl::x509::X509;

use crate::{Error, Result, TlsOptions};

/// The inode, size and modification time of each file that is configured and exists.
type Stamps = [Option<(u64, u64, Option<SystemTime>)>; 3];

pub struct TlsFiles {
    options: TlsOptions,
    connector: SslConnector,
    loaded: Stamps,
    rejected: Option<Stamps>,
}

impl TlsFiles {
    pub fn new(options: &TlsOptions) -> Result<Self> {
        let (loaded, connector) = (stamps(options), load(options, false)?);
        let mut options = options.clone();
        // The process may change its working directory.
        let files = [&mut options.ca_file, &mut options.cert_file, &mut options.key_file];
        for file in files.into_iter().flatten() {
            *file = path::absolute(&file).map_err(Error::configuration)?;
        }
        Ok(Self { options, connector, loaded, rejected: None })
    }

    /// The configuration for a new connection.
    pub fn current(&mut self) -> SslConnector {
        let before = stamps(&self.options);
        if before != self.loaded {
            match load(&self.options, true) {
                // Files that changed meanwhile are judged by the next connection.
                _ if before != stamps(&self.options) => {}
                Ok(connector) => {
                    self.connector = connector;
                    self.loaded = before;
                    self.rejected = None;
                }
                Err(error) => {
                    if self.rejected.replace(before) != Some(before) {
                        log::warn!("keeping the previous TLS files: {error}");
                    }
                }
            }
        }
        self.connector.clone()
    }
}

fn stamps(options: &TlsOptions) -> Stamps {
    [&options.ca_file, &options.cert_file, &options.key_file].map(|file| {
        let metadata = fs::metadata(file.as_ref()?).ok()?;
        #[cfg(unix)]
        let inode = std::os::unix::fs::MetadataExt::ino(&metadata);
        #[cfg(not(unix))]
        let inode = 0;
        Some((inode, metadata.len(), metadata.modified().ok()))
    })
}

fn unusable(option: &str, path: &Path, cause: impl Display) -> Error {
    Error::configuration(format_args!("cannot use {option} {}: {cause}", path.display()))
}

fn load(options: &TlsOptions, is_reload: bool) -> Result<SslConnector> {
    let failed = |error| Error::configuration(format_args!("cannot set up TLS: {error}"));
    let mut builder = SslConnector::builder(SslMethod::tls_client()).map_err(failed)?;
    builder.set_min_proto_version(Some(SslVersion::TLS1_3)).map_err(failed)?;
    raise_security_level(&mut builder).map_err(failed)?;
    if let Some(path) = &options.ca_file {
        // An empty store drops the CAs of the system.
        builder.set_cert_store(X509StoreBuilder::new().map_err(failed)?.build());
        builder.set_ca_file(path).map_err(|error| unusable("tlsCAFile", path, error))?;
        if is_reload {
            check_validity(path, false).map_err(|error| unusable("tlsCAFile", path, error))?;
        }
    }
    if let (Some(cert), Some(key)) = (&options.cert_file, &options.key_file) {
        builder.set_certificate_chain_file(cert).map_err(|e| unusable("tlsCertFile", cert, e))?;
        let loaded = if is_reload {
            check_validity(cert, true).map_err(|error| unusable("tlsCertFile", cert, error))?;
            let pem = fs::read(key).map_err(|error| unusable("tlsKeyFile", key, error))?;
            // Without a passphrase, OpenSSL would prompt for one at the terminal.
            PKey::private_key_from_pem_passphrase(&pem, b"")
                .and_then(|key| builder.set_private_key(&key))
        } else {
            builder.set_private_key_file(key, SslFiletype::PEM)
        };
        let matched = loaded.and_then(|()| builder.check_private_key());
        matched.map_err(|error| unusable("tlsKeyFile", key, error))?;
    }
    if options.insecure {
        builder.set_verify(SslVerifyMode::NONE);
    }
    Ok(builder.build())
}

/// Raises a security level below 2, which refuses RSA keys below 2,048 bits and SHA-1 signatures.
///
/// The oldest supported version of the crate openssl cannot read the level. But from level 2 on, a
/// context refuses 1,024-bit DH parameters, which only a server would use.
fn raise_security_level(builder: &mut SslContextBuilder) -> std::result::Result<(), ErrorStack> {
    let is_too_small = |error: &openssl::error::Error| error.reason() == Some("dh key too small");
    match builder.set_tmp_dh(&*Dh::get_1024_160()?) {
        Err(refusal) if refusal.errors().iter().any(is_too_small) => Ok(()),
        // The list itself does not apply to TLS 1.3.
        _ => builder.set_cipher_list("DEFAULT:@SECLEVEL=2"),
    }
}

/// Fails unless the first certificate of a chain, or any of a CA bundle, is valid now.
fn check_validity(
    path: &Path,
    is_chain: bool,
) -> std::result::Result<(), Box<dyn std::error::Error>> {
    let certificates = X509::stack_from_pem(&fs::read(path)?)?;
    let now = Asn1Time::days_from_now(0)?;
    let mut candidates = certificates.iter().take(if is_chain { 1 } else { usize::MAX });
    match candidates.any(|each| each.not_before() <= now && each.not_after() >= now) {
        true => Ok(()),
        false => Err("it has expired or is not valid yet".into()),
    }
}
