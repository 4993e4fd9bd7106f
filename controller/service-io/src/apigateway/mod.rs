//! Gives API Gateway the things that only a controller has: definitions in S3, the keys of issuers, and the instances of Cloud Map.

pub mod issuers;
pub mod registries;

use drydock_kit::Origin;
use drydock_kit::authorization::Permission;
use drydock_kit::refused;
use drydock_requests::Request;
use drydock_services::ALL;

use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::storage::objects::read_text;
use crate::{Hooks, Host};

pub(super) struct Apis;

fn invalid(origin: Origin, message: String) -> ApiError {
    refused(origin, "BadRequestException", message).into()
}

#[tonic::async_trait]
impl Hooks for Apis {
    fn packages(&self) -> &'static [&'static str] {
        &["apigateway", "apigatewayv2"]
    }

    /// Reads the definition that a stack names by `BodyS3Location`.
    async fn prepare(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
        let (package, operation) = request.name();
        if !matches!(operation, "PutRestApi" | "ReimportApi") {
            return Ok(None);
        }
        let mut fields = request.fields().map_err(|error| invalid(Origin::Machine, error.to_string()))?;
        let object = &fields["BodyObject"];
        let (Some(bucket), Some(key)) = (object["Bucket"].as_str(), object["Key"].as_str()) else { return Ok(None) };
        host.authorize(caller, &Permission::on("s3:GetObject", &format!("arn:aws:s3:::{bucket}/{key}")))?;
        let refuse = |problem| {
            invalid(Origin::missing(key), format!("The definition in s3://{bucket:.64}/{key:.1024} {problem}"))
        };
        let (text, _) = read_text(host, object, refuse).await?;
        fields["BodyText"] = text.into();
        Ok(Some(Request::by_name(&ALL, package, operation, &fields)?))
    }
}
