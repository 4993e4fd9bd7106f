//! Errors as OCI's distribution API words them.

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use drydock_service_io::host::blobs::BlobError;
use drydock_service_io::host::errors::ApiError;
use serde_json::json;

/// What ECR's exceptions are called here.
const CODES: [(&str, StatusCode, &str); 8] = [
    ("RepositoryNotFoundException", StatusCode::NOT_FOUND, "NAME_UNKNOWN"),
    ("InvalidParameterException", StatusCode::BAD_REQUEST, "MANIFEST_INVALID"),
    ("ImageDigestDoesNotMatchException", StatusCode::BAD_REQUEST, "DIGEST_INVALID"),
    ("ImageTagAlreadyExistsException", StatusCode::BAD_REQUEST, "TAG_INVALID"),
    ("LayersNotFoundException", StatusCode::BAD_REQUEST, "MANIFEST_BLOB_UNKNOWN"),
    ("ReferencedImagesNotFoundException", StatusCode::BAD_REQUEST, "MANIFEST_BLOB_UNKNOWN"),
    ("LayerInUseException", StatusCode::FORBIDDEN, "DENIED"),
    ("LimitExceededException", StatusCode::FORBIDDEN, "DENIED"),
];

/// What a request is refused with.
#[derive(Debug)]
pub(super) struct Refusal {
    status: StatusCode,
    code: &'static str,
    message: String,
}

impl Refusal {
    pub(super) fn new(status: StatusCode, code: &'static str, message: impl Into<String>) -> Self {
        Self { status, code, message: message.into() }
    }

    pub(super) fn no_such_path() -> Self {
        Self::new(StatusCode::NOT_FOUND, "UNSUPPORTED", "The registry has nothing at this path.")
    }

    pub(super) const fn code(&self) -> &str {
        self.code
    }

    pub(super) fn into_response(self) -> Response {
        let body = json!({ "errors": [{ "code": self.code, "message": self.message }] });
        let mut response = (self.status, axum::Json(body)).into_response();
        if self.status == StatusCode::UNAUTHORIZED {
            response
                .headers_mut()
                .insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"Drydock\""));
        }
        response
    }
}

impl From<ApiError> for Refusal {
    fn from(error: ApiError) -> Self {
        match CODES.iter().find(|(exception, ..)| *exception == error.exception()) {
            Some((_, status, code)) => Self::new(*status, code, error.to_string()),
            None => Self::new(StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE", error.to_string()),
        }
    }
}

impl From<BlobError> for Refusal {
    fn from(error: BlobError) -> Self {
        let (status, code) = match error {
            BlobError::TooLarge => (StatusCode::PAYLOAD_TOO_LARGE, "SIZE_INVALID"),
            BlobError::Other(_) => (StatusCode::BAD_REQUEST, "DIGEST_INVALID"),
            _ => (StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE"),
        };
        Self::new(status, code, error.to_string())
    }
}
