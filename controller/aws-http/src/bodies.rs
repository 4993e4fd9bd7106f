//! Whole bodies of requests and responses, which count towards the bytes that the port holds.

use std::sync::Arc;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse as _, Response};
use drydock_model::error::Origin::Aws;
use drydock_protocols::{Answer, Protocol};
use drydock_service_io::host::errors::ApiError;
use drydock_service_io::limits::API_MESSAGE_BYTES_MAX;
use futures_util::StreamExt as _;

use crate::failure::{Failure, with_protocol};
use crate::header;
use crate::held::{PortCounters, Share};
use crate::limits::{AWS_BODY_MAX, AWS_BODY_READ_MAX};

/// The whole body of a request with the usual limit.
pub async fn body_of(body: Body, share: &mut Share) -> Result<Vec<u8>, Failure> {
    body_up_to(body, API_MESSAGE_BYTES_MAX, share).await
}

/// The whole body. Of one that is too large, or comes when too much is held already, the rest is read and forgotten, within
/// bounds: a client that can't get rid of it would never see why it is refused.
pub async fn body_up_to(body: Body, max: usize, share: &mut Share) -> Result<Vec<u8>, Failure> {
    let read = async {
        let (mut whole, mut length, mut parts) = (Vec::new(), 0, body.into_data_stream());
        let mut room = share.has_room();
        while let Some(part) = parts.next().await {
            let part = part.map_err(|_| Failure::cut_off("The body ended before its Content-Length."))?;
            length += part.len();
            room = room && share.has_room();
            match length {
                _ if room && length <= max => {
                    share.add(part.len());
                    whole.extend_from_slice(&part);
                }
                _ if length <= max + AWS_BODY_READ_MAX => whole = Vec::new(),
                _ => break,
            }
        }
        match length > max {
            true => Err(Failure::too_large(max)),
            false if !room => Err(ApiError::Overloaded("too many bytes are held".to_owned()).into()),
            false => Ok(whole),
        }
    };
    let late = |_| Err(Failure::cut_off("The body didn't come in time."));
    tokio::time::timeout(AWS_BODY_MAX, read).await.unwrap_or_else(late)
}

/// The body of a request that is compressed, as SDKs compress a large PutMetricData.
pub fn decompressed(head: &Parts, body: &[u8], share: &mut Share) -> Result<Option<Vec<u8>>, Failure> {
    use std::io::Read as _;
    if header(&head.headers, "content-encoding") != Some("gzip") {
        return Ok(None);
    }
    let mut plain = Vec::new();
    let read = flate2::read::GzDecoder::new(body).take(API_MESSAGE_BYTES_MAX as u64 + 1).read_to_end(&mut plain);
    share.add(read.map_err(|_| drydock_kit::refused(Aws, "SerializationException", "The body isn't valid gzip."))?);
    if plain.len() > API_MESSAGE_BYTES_MAX { Err(Failure::too_large(API_MESSAGE_BYTES_MAX)) } else { Ok(Some(plain)) }
}

/// The response that carries an answer.
pub fn rendered(held: &Arc<PortCounters>, answer: Answer, protocol: Protocol) -> Response {
    let mut response = with_protocol(held.answer(answer.body).into_response(), protocol);
    *response.status_mut() = StatusCode::from_u16(answer.status).unwrap_or_default();
    for (name, value) in answer.headers {
        // What no header can hold is left out, as a member without a value.
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::from_bytes(value.as_bytes())) {
            response.headers_mut().append(name, value);
        }
    }
    response
}
