//! The response of STOW-RS (PS3.18, 10.5.3 and annex I), in JSON or XML.

use crate::dicom_receiver::Refusal;
use axum::{
    Json,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use dicom_core::DataDictionary as _;
use dicom_dictionary_std::StandardDataDictionary;
use microtome_incoming_http::{
    accept::Accept,
    dicom::{Dataset, JSON_HEADERS, attributes as tag},
};
use microtome_proto::{Code, Problem};
use serde_json::{Map, Value};

const XML: &str = "application/dicom+xml";

#[derive(Clone, Copy)]
pub(super) enum ReportFormat {
    Json,
    Xml,
}

impl ReportFormat {
    pub(super) fn accepted(headers: &HeaderMap) -> Result<Self, Problem> {
        let accept = Accept::of(headers);
        if accept.ranges.is_empty() {
            return Ok(Self::Json);
        }
        // The most specific range decides.
        let weight = |kind: &str| {
            let names = [&format!("application/dicom+{kind}"), &format!("application/{kind}"), "application/*", "*/*"];
            let range = names.iter().find_map(|name| accept.ranges.iter().find(|range| range.media_type == *name))?;
            (range.weight() > 0.0).then(|| (range.weight(), !range.media_type.contains('*')))
        };
        match (weight("json"), weight("xml")) {
            (None, None) => {
                let detail = format!(
                    "nothing was stored, because the answer is application/dicom+json or {XML}: accept one of them"
                );
                Err(Problem {
                    status: StatusCode::NOT_ACCEPTABLE.as_u16(),
                    ..Problem::new(Code::UnsupportedMediaType, detail)
                })
            }
            (json, xml) if xml > json => Ok(Self::Xml),
            _ => Ok(Self::Json),
        }
    }
}

#[derive(Default)]
pub(super) struct StoreReport {
    stored: Vec<Dataset>,
    failed: Vec<Dataset>,
    /// Failures that name no instance.
    unnamed: Vec<Dataset>,
}

impl StoreReport {
    pub(super) fn add(&mut self, class: &str, uid: &str, outcome: Result<(), Refusal>) {
        let item = Dataset::default().with(tag::ReferencedSOPClassUID, class).with(tag::ReferencedSOPInstanceUID, uid);
        match outcome {
            Ok(()) => self.stored.push(item.with(tag::RetrieveURL, ())),
            Err(Refusal(status, _)) if uid.is_empty() => {
                self.unnamed.push(Dataset::default().with(tag::FailureReason, status));
            }
            Err(Refusal(status, why)) => {
                self.failed.push(item.with(tag::FailureReason, status).with(tag::ErrorComment, why));
            }
        }
    }

    /// `received` says whether the whole body was read.
    pub(super) fn into_response(
        mut self,
        received: Result<(), Problem>,
        format: ReportFormat,
    ) -> Result<Response, Problem> {
        if let Err(problem) = received {
            // An error status says that nothing was stored.
            if self.stored.is_empty() {
                return Err(problem);
            }
            let reason =
                if problem.code == Code::TooLarge { Refusal::OUT_OF_RESOURCES } else { Refusal::CANNOT_UNDERSTAND };
            self.add("", "", Err(Refusal(reason, problem.detail)));
        }
        let status = match (self.stored.len(), self.failed.len() + self.unnamed.len()) {
            (0, 0) => return Err(Problem::new(Code::BadRequest, "the body has no instance")),
            (0, _) => StatusCode::CONFLICT,
            (_, 0) => StatusCode::OK,
            _ => StatusCode::ACCEPTED,
        };
        let report = Dataset::default()
            .with(tag::RetrieveURL, ())
            .with_any(tag::ReferencedSOPSequence, self.stored)
            .with_any(tag::FailedSOPSequence, self.failed)
            .with_any(tag::OtherFailuresSequence, self.unnamed);
        Ok(match format {
            ReportFormat::Json => (status, JSON_HEADERS, Json(report)).into_response(),
            ReportFormat::Xml => (status, [(header::CONTENT_TYPE, XML)], native_model(&report)).into_response(),
        })
    }
}

/// PS3.19, A.1, for data sets without names of people and binary values.
fn native_model(report: &Dataset) -> String {
    let root = r#"<NativeDicomModel xmlns="http://dicom.nema.org/PS3.19/models/NativeDICOM" xml:space="preserve">"#;
    format!(r#"<?xml version="1.0" encoding="UTF-8"?>{root}{}</NativeDicomModel>"#, attributes(&report.0))
}

fn attributes(elements: &Map<String, Value>) -> String {
    elements.iter().map(|(tag, element)| attribute(tag, element)).collect()
}

fn attribute(tag: &str, element: &Value) -> String {
    let form = element["vr"].as_str().unwrap_or("UN");
    let keyword = StandardDataDictionary.by_expr(tag).map_or("", |entry| entry.alias);
    let values = element["Value"].as_array().into_iter().flatten().zip(1_u32..).map(|(value, number)| match value {
        Value::Object(item) => format!(r#"<Item number="{number}">{}</Item>"#, attributes(item)),
        Value::String(text) => {
            let text = quick_xml::escape::escape(text.replace(char::is_control, " "));
            format!(r#"<Value number="{number}">{text}</Value>"#)
        }
        other => format!(r#"<Value number="{number}">{other}</Value>"#),
    });
    format!(
        r#"<DicomAttribute tag="{tag}" vr="{form}" keyword="{keyword}">{}</DicomAttribute>"#,
        values.collect::<String>()
    )
}
