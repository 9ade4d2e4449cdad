//! TLS settings: the trusted certificate authorities, and whether TLS is required.

use crate::{ClientError, error};
use microtome_outgoing_http::clients::Caller;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, OtherError, RootCertStore, SignatureScheme,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{CryptoProvider, aws_lc_rs},
    pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject as _},
};
use std::{
    borrow::Cow,
    io,
    path::Path,
    sync::{Arc, OnceLock},
};

/// Maximum size of a CA file, in bytes.
const FILE_LEN_MAX: u64 = 4 << 20;

/// A client's TLS settings.
#[derive(Debug, Clone)]
pub struct TlsConfig {
    config: Result<ClientConfig, String>,
    always: bool,
    /// Whether the caller is a server of the cluster, which is given internal addresses.
    is_server: bool,
    /// Decides whether requests take the environment's proxy.
    pub(crate) caller: Caller,
}

impl TlsConfig {
    /// Trusts the system's certificate authorities, or those in `SSL_CERT_FILE`.
    pub fn by_machine() -> Self {
        Self::with_verifier(Arc::new(SystemVerifier::default()))
    }

    /// Trusts only the certificate authorities in a PEM file.
    ///
    /// # Errors
    /// Fails if the file cannot be read or contains no valid certificate.
    pub fn by_file(path: &Path) -> Result<Self, ClientError> {
        Ok(Self::with_verifier(Self::file_verifier(path)?))
    }

    /// Trusts a saved authority besides the system's, so that the cluster can change to certificates from those.
    pub(crate) fn by_machine_and(path: &Path) -> Result<Self, ClientError> {
        Ok(Self::with_verifier(Arc::new(SystemVerifier {
            saved: Some(Self::file_verifier(path)?),
            ..SystemVerifier::default()
        })))
    }

    fn file_verifier(path: &Path) -> Result<Arc<WebPkiServerVerifier>, ClientError> {
        let failed = |message: String| {
            ClientError::io("load CA certificates from", path, io::Error::new(io::ErrorKind::InvalidData, message))
        };
        let len = std::fs::metadata(path).map_err(|error| failed(error.to_string()))?.len();
        if len > FILE_LEN_MAX {
            return Err(failed(format!("it is larger than {} MiB", FILE_LEN_MAX >> 20)));
        }
        let bytes = std::fs::read(path).map_err(|error| failed(error.to_string()))?;
        let mut roots = RootCertStore::empty();
        for certificate in CertificateDer::pem_slice_iter(&bytes) {
            let certificate = certificate.map_err(|error| failed(error.to_string()))?;
            roots.add(certificate).map_err(|error| failed(error.to_string()))?;
        }
        if roots.is_empty() {
            return Err(failed("it contains no PEM certificate (BEGIN CERTIFICATE)".to_owned()));
        }
        verifier(roots).map_err(failed)
    }

    /// Settings for requests between servers. With `always`, TLS is used even for `http://` URLs.
    pub fn of_server(config: ClientConfig, always: bool) -> Self {
        Self { config: Ok(config), always, is_server: true, caller: Caller::Server }
    }

    /// For a command that calls the server that it runs: requests take no proxy.
    #[doc(hidden)]
    #[must_use]
    pub fn beside_server(self) -> Self {
        Self { caller: Caller::Server, ..self }
    }

    fn with_verifier(verifier: Arc<dyn ServerCertVerifier>) -> Self {
        let config = ClientConfig::builder_with_provider(Arc::new(provider())).with_safe_default_protocol_versions();
        let config = config.map_err(|error| error.to_string());
        let config =
            config.map(|config| config.dangerous().with_custom_certificate_verifier(verifier).with_no_client_auth());
        Self { config, always: false, is_server: false, caller: Caller::User }
    }

    pub(crate) fn into_parts(self) -> (Result<ClientConfig, String>, bool, bool) {
        (self.config, self.always, self.is_server)
    }
}

fn provider() -> CryptoProvider {
    aws_lc_rs::default_provider()
}

fn verifier(roots: RootCertStore) -> Result<Arc<WebPkiServerVerifier>, String> {
    let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::new(provider()));
    verifier.build().map_err(|error| error.to_string())
}

/// Verifies against the system trust store. The store is loaded on first use, because most callers never need it.
#[derive(Debug, Default)]
struct SystemVerifier {
    system: OnceLock<Result<Arc<WebPkiServerVerifier>, String>>,
    /// Is asked first.
    saved: Option<Arc<WebPkiServerVerifier>>,
}

impl SystemVerifier {
    fn verifier(&self) -> Result<&WebPkiServerVerifier, Error> {
        let read = || {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            verifier(roots)
        };
        match self.system.get_or_init(read) {
            Ok(verifier) => Ok(verifier),
            // The trust store is empty.
            Err(_) => Err(CertificateError::Other(OtherError(Arc::new(error::NoAuthorities))).into()),
        }
    }
}

impl ServerCertVerifier for SystemVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if let Some(saved) = &self.saved {
            match saved.verify_server_cert(certificate, intermediates, name, ocsp, now) {
                Err(Error::InvalidCertificate(CertificateError::UnknownIssuer)) => {}
                verdict => return verdict,
            }
        }
        self.verifier()?.verify_server_cert(certificate, intermediates, name, ocsp, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        rustls::crypto::verify_tls12_signature(
            message,
            certificate,
            signed,
            &provider().signature_verification_algorithms,
        )
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        rustls::crypto::verify_tls13_signature(
            message,
            certificate,
            signed,
            &provider().signature_verification_algorithms,
        )
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider().signature_verification_algorithms.supported_schemes()
    }
}

/// Upgrades `url` to HTTPS if `always` is set.
pub(crate) fn address(url: &str, always: bool) -> Cow<'_, str> {
    if always { microtome_proto::tls::to_https(url) } else { Cow::Borrowed(url) }
}
