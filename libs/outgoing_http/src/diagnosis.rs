//! Finds the kind of failure in the error of a request.

use crate::names::{self, LookupFailed};
use microtome_proto::internal::calls::CallFailure;
use rustls::CertificateError;
use std::{error::Error, io, iter};

/// Says why a request got no response.
pub fn diagnose(error: &reqwest::Error) -> CallFailure {
    // A request may time out while it waits for its lookup.
    if error.url().and_then(reqwest::Url::domain).is_some_and(names::is_unresolved) {
        return CallFailure::Lookup;
    }
    let mut next: Option<&(dyn Error + 'static)> = Some(error);
    while let Some(cause) = next {
        if let Some(failure) = recognise(cause) {
            return failure;
        }
        // `io::Error::source` skips the error that it wraps.
        next = match cause.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
            Some(wrapped) => Some(wrapped),
            None => cause.source(),
        };
    }
    if error.is_timeout() || error.is_connect() {
        return CallFailure::NoAnswer;
    }
    CallFailure::WrongAnswer("the connection ends without a valid response".to_owned())
}

/// Returns the innermost error, such as "connection refused". The outer ones only say that the request has failed.
pub fn root_cause<'a>(error: &'a (dyn Error + 'static)) -> &'a (dyn Error + 'static) {
    iter::successors(Some(error), |&error| error.source()).last().unwrap_or(error)
}

fn recognise(cause: &(dyn Error + 'static)) -> Option<CallFailure> {
    if cause.is::<LookupFailed>() {
        return Some(CallFailure::Lookup);
    }
    if cause.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == io::ErrorKind::ConnectionRefused) {
        return Some(CallFailure::Refused);
    }
    Some(match cause.downcast_ref::<rustls::Error>()? {
        rustls::Error::InvalidCertificate(error) => CallFailure::Certificate(reason(error)),
        rustls::Error::InvalidMessage(_) => CallFailure::WrongAnswer("it does not use TLS".to_owned()),
        other => CallFailure::WrongAnswer(format!("the TLS handshake fails ({other})")),
    })
}

/// rustls's own texts have the current time, so two of them would never be equal.
fn reason(error: &CertificateError) -> String {
    let reason = match error {
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => "it has expired",
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => "it is not valid yet",
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => "it lacks this name",
        CertificateError::UnknownIssuer | CertificateError::BadSignature => "it is from another authority",
        other => return other.to_string(),
    };
    reason.to_owned()
}
