//! What query protocols call the refusals that all services share. They are older than AWS JSON's names, and EC2's are older still.

/// By AWS JSON's name: the code and the HTTP status, and EC2's.
type Row = (&'static str, (&'static str, u16), (&'static str, u16));

const CODES: [Row; 8] = [
    ("MissingAuthenticationTokenException", ("MissingAuthenticationToken", 403), ("MissingAuthenticationToken", 403)),
    ("IncompleteSignatureException", ("IncompleteSignature", 403), ("IncompleteSignature", 403)),
    ("UnrecognizedClientException", ("InvalidClientTokenId", 403), ("AuthFailure", 401)),
    ("InvalidSignatureException", ("SignatureDoesNotMatch", 403), ("AuthFailure", 401)),
    ("ThrottlingException", ("Throttling", 400), ("RequestLimitExceeded", 503)),
    ("SerializationException", ("MalformedQueryString", 400), ("MalformedQueryString", 400)),
    ("UnknownOperationException", ("InvalidAction", 400), ("InvalidAction", 400)),
    ("DryRunOperation", ("DryRunOperation", 412), ("DryRunOperation", 412)),
];

/// Code and HTTP status of an exception; `None` where it has the same name.
pub(crate) fn code(exception: &str, is_ec2: bool) -> Option<(&'static str, u16)> {
    let (_, query, ec2) = CODES.iter().find(|(name, ..)| *name == exception)?;
    Some(if is_ec2 { *ec2 } else { *query })
}

/// The same for REST XML.
pub(crate) fn rest_code(exception: &str) -> Option<(&'static str, u16)> {
    if exception == "SerializationException" { Some(("InvalidInput", 400)) } else { code(exception, false) }
}

/// The same for S3. An operation that isn't there has a status by which clients don't try again.
pub(crate) fn s3_code(exception: &str) -> Option<(&str, u16)> {
    match exception {
        "MissingAuthenticationTokenException" => Some(("AccessDenied", 403)),
        "UnrecognizedClientException" => Some(("InvalidAccessKeyId", 403)),
        "UnknownOperationException" => Some(("NotImplemented", 400)),
        "ThrottlingException" => Some(("SlowDown", 503)),
        "SerializationException" => Some(("IncompleteBody", 400)),
        "AccessDenied" | "AccessForbidden" | "InvalidObjectState" => Some((exception, 403)),
        "MethodNotAllowed" => Some((exception, 405)),
        "BucketAlreadyOwnedByYou" | "BucketNotEmpty" | "ConditionalRequestConflict" | "InvalidBucketState" => {
            Some((exception, 409))
        }
        "PreconditionFailed" => Some((exception, 412)),
        "InvalidRange" | "InvalidPartNumber" => Some((exception, 416)),
        _ if exception.starts_with("NoSuch") || exception.ends_with("NotFoundError") => Some((exception, 404)),
        _ => code(exception, false),
    }
}
