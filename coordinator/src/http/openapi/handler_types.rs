//! Derives the schemas of JSON requests and responses from a handler's signature.

use crate::http::{
    access::RequestActor,
    joint_changes::{Seen, Versioned},
    safekeeping::audit::clinical_data::Reader,
};
use axum::{
    Extension,
    body::Body,
    extract::{OriginalUri, RawQuery, State},
    http::{HeaderMap, HeaderName, StatusCode, request::Parts},
    response::Response,
};
use microtome_incoming_http::{
    ClientAddresses,
    extract::{Json, Path, Query},
};
use microtome_proto::Problem;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::Value;

/// A JSON response with a `Location` header.
pub(crate) type Created<T> = (StatusCode, [(HeaderName, String); 1], axum::Json<T>);

pub(crate) trait HandlerTypes<Args> {
    /// The schema of the request body, and whether a body is required.
    fn request() -> Option<(SchemaRef, bool)>;
    fn response() -> Option<SchemaRef>;
}

/// An extractor or a response, which may carry JSON.
pub(crate) trait JsonBody {
    const IS_REQUIRED: bool = true;

    fn schema() -> Option<SchemaRef> {
        None
    }
}

macro_rules! impl_handler_types {
    ($($argument:ident)*) => {
        impl<F, R, $($argument: JsonBody),*> HandlerTypes<($($argument,)*)> for F
        where
            F: FnOnce($($argument),*) -> R,
            R: Future<Output: JsonBody>,
        {
            fn request() -> Option<(SchemaRef, bool)> {
                None$(.or($argument::schema().zip(Some($argument::IS_REQUIRED))))*
            }

            fn response() -> Option<SchemaRef> {
                R::Output::schema()
            }
        }
    };
}

impl_handler_types!();
impl_handler_types!(A1);
impl_handler_types!(A1 A2);
impl_handler_types!(A1 A2 A3);
impl_handler_types!(A1 A2 A3 A4);
impl_handler_types!(A1 A2 A3 A4 A5);
impl_handler_types!(A1 A2 A3 A4 A5 A6);
impl_handler_types!(A1 A2 A3 A4 A5 A6 A7);
impl_handler_types!(A1 A2 A3 A4 A5 A6 A7 A8);

impl<T: JsonSchema> JsonBody for Json<T> {
    fn schema() -> Option<SchemaRef> {
        Some(SchemaRef::of::<T>())
    }
}

impl<T: JsonSchema> JsonBody for Option<Json<T>> {
    const IS_REQUIRED: bool = false;

    fn schema() -> Option<SchemaRef> {
        Some(SchemaRef::of::<T>())
    }
}

impl<T: JsonSchema> JsonBody for axum::Json<T> {
    fn schema() -> Option<SchemaRef> {
        Some(SchemaRef::of::<T>())
    }
}

impl<T: JsonSchema> JsonBody for (StatusCode, axum::Json<T>) {
    fn schema() -> Option<SchemaRef> {
        Some(SchemaRef::of::<T>())
    }
}

impl<T: JsonSchema> JsonBody for Created<T> {
    fn schema() -> Option<SchemaRef> {
        Some(SchemaRef::of::<T>())
    }
}

impl<T: JsonSchema> JsonBody for Versioned<T> {
    fn schema() -> Option<SchemaRef> {
        Some(SchemaRef::of::<T>())
    }
}

impl<T: JsonBody> JsonBody for Result<T, Problem> {
    fn schema() -> Option<SchemaRef> {
        T::schema()
    }
}

impl<T> JsonBody for Extension<T> {}
impl<T> JsonBody for Path<T> {}
impl<T> JsonBody for Query<T> {}
impl<T> JsonBody for State<T> {}
impl JsonBody for Reader {}
impl JsonBody for Body {}
impl JsonBody for ClientAddresses {}
impl JsonBody for HeaderMap {}
impl JsonBody for OriginalUri {}
impl JsonBody for Parts {}
impl JsonBody for RawQuery {}
impl JsonBody for RequestActor {}
impl JsonBody for Response {}
impl JsonBody for Seen {}
impl JsonBody for StatusCode {}

#[derive(Clone)]
pub(crate) enum SchemaRef {
    /// Derived from a Rust type.
    Derived(fn(&mut SchemaGenerator) -> Schema),
    /// A literal JSON Schema.
    Inline(Value),
}

impl SchemaRef {
    pub(crate) fn of<T: JsonSchema>() -> Self {
        Self::Derived(|generator| generator.subschema_for::<T>())
    }
}
