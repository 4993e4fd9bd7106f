//! Keeps a function's code and variables out of the log: a zip becomes a blob, an image is pinned, and the variables are sealed.

use bytes::Bytes;
use drydock_check::{Account, Unreadable};
use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::authorization::Permission;
use drydock_kit::keyring::open_secret;
use drydock_kit::{Advisory, refused};
use drydock_lambda::proto::lambda::{
    CreateFunctionRequest, FunctionConfiguration, GetFunctionResponse, ListFunctionsResponse,
    ListVersionsByFunctionResponse, PublishLayerVersionRequest, UpdateFunctionCodeRequest,
};
use drydock_lambda::proto::state::LambdaCode;
use drydock_lambda::provision::{self, Source, WithCode};
use drydock_lambda::restrictions::{MISSING_CODE, MISSING_LAYER};
use drydock_lambda::{invalid, runtimes};
use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_model::zip;
use drydock_requests::{Request, Response};
use drydock_state::State;
use drydock_state::query::Query;

use crate::Host;
use crate::host::blobs::{BlobError, Kept};
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::limits::{FUNCTION_IMAGE_BYTES_MAX, FUNCTION_ZIP_BYTES_MAX};
use crate::storage::images::Repository;
use crate::storage::objects::{Unread, read_object};

/// The modules with which the inline code of a template responds for a custom resource.
const PYTHON_RESPONSE: (&str, &str) = ("cfnresponse.py", include_str!("cfnresponse.py"));
const NODE_RESPONSE: (&str, &str) = ("node_modules/cfn-response.js", include_str!("cfn-response.js"));

pub(super) fn unstored(error: &BlobError) -> ApiError {
    ApiError::Unavailable(error.to_string())
}

fn with_code(request: &mut Request) -> Option<&mut (dyn WithCode + Send)> {
    if request.message::<CreateFunctionRequest>().is_some() {
        return Some(request.message_mut::<CreateFunctionRequest>()?);
    }
    if request.message::<PublishLayerVersionRequest>().is_some() {
        return Some(request.message_mut::<PublishLayerVersionRequest>()?);
    }
    Some(request.message_mut::<UpdateFunctionCodeRequest>()?)
}

/// The rule that a missing zip breaks, with the operation and its resource. An update that lacks its zip fails, or changes nothing.
fn rule_for_code(request: &Request) -> Option<(&'static Advisory, &'static str, String)> {
    if let Some(layer) = request.message::<PublishLayerVersionRequest>() {
        return Some((&MISSING_LAYER, "lambda:PublishLayerVersion", layer.layer_name().to_owned()));
    }
    let function = request.message::<CreateFunctionRequest>()?;
    Some((&MISSING_CODE, "lambda:CreateFunction", function.function_name().to_owned()))
}

/// AWS's words don't name the object, so a stack's event adds its location.
fn unreadable(location: &str, problem: &Unread, is_for_stack: bool) -> AwsError {
    let Unread::Refused(AwsError { name: code, message, .. }) = problem else {
        return invalid(Gap, format!("The code in {location} {problem}"));
    };
    let error = format!("Error occurred while GetObject. S3 Error Code: {code}. S3 Error Message: {message}");
    invalid(Origin::missing(&location), if is_for_stack { format!("{error} ({location})") } else { error })
}

/// The configurations in a response.
fn configurations(response: &mut Response) -> Option<&mut [FunctionConfiguration]> {
    if response.message_mut::<GetFunctionResponse>().is_some() {
        return Some(response.message_mut::<GetFunctionResponse>()?.configuration.as_mut_slice());
    }
    if response.message_mut::<ListFunctionsResponse>().is_some() {
        return Some(&mut response.message_mut::<ListFunctionsResponse>()?.functions);
    }
    if response.message_mut::<ListVersionsByFunctionResponse>().is_some() {
        return Some(&mut response.message_mut::<ListVersionsByFunctionResponse>()?.versions);
    }
    response.message_mut().map(std::slice::from_mut)
}

/// Replaces the code in a request from outside. Returns the zip's blob, which should be confirmed after the write.
///
/// # Errors
/// Lambda's exception; or the zip can't be stored yet.
pub(super) async fn store_code(
    host: &dyn Host,
    request: &mut Request,
    caller: &Caller,
) -> Result<Option<Kept>, ApiError> {
    let rule = rule_for_code(request);
    let Some(request) = with_code(request) else { return Ok(None) };
    *request.provision_mut() = None;
    let bytes = match request.take_source()? {
        None => return Ok(None),
        Some(Source::Image(name)) => {
            request.set_code(pinned(host, name).await?);
            return Ok(None);
        }
        Some(Source::Zip(bytes)) if bytes.len() > FUNCTION_ZIP_BYTES_MAX => {
            let message = format!("Zipped size must be smaller than {FUNCTION_ZIP_BYTES_MAX} bytes");
            return Err(refused(Aws, "RequestEntityTooLargeException", message).into());
        }
        Some(Source::Zip(bytes)) => bytes,
        Some(Source::Inline(file, text)) => {
            let (module, source) = if file == "index.py" { PYTHON_RESPONSE } else { NODE_RESPONSE };
            zip::write(&[(&file, 0o100_644, text.as_bytes()), (module, 0o100_644, source.as_bytes())])
                .map_err(|error| invalid(Gap, error.to_string()))?
        }
        Some(Source::Object(object, may_lack)) => {
            let (bucket, key) =
                (object["Bucket"].as_str().unwrap_or_default(), object["Key"].as_str().unwrap_or_default());
            host.authorize(caller, &Permission::on("s3:GetObject", &format!("arn:aws:s3:::{bucket}/{key}")))?;
            let location = format!("s3://{bucket:.64}/{key:.1024}");
            let refuse = |problem| unreadable(&location, &problem, may_lack).into();
            match read_object(host, &object, zip::UNPACKED_BYTES_MAX, refuse).await {
                Err(ApiError::Aws(AwsError { message, .. })) if may_lack => {
                    if let Some((rule, operation, resource)) = &rule {
                        host.advise(&caller.scope, rule, operation, resource, invalid(Aws, message.as_str()));
                    }
                    request.set_code(LambdaCode { problem: message, ..LambdaCode::default() });
                    return Ok(None);
                }
                read => read?.0,
            }
        }
    };
    let bytes = Bytes::from(bytes);
    let unpacked_size = Some(measure_zip(bytes.clone()).await?);
    let kept = host.store_blob(bytes).await.map_err(|error| unstored(&error))?;
    request.set_code(LambdaCode {
        digest: kept.blob.digest.clone(),
        size: kept.blob.size,
        unpacked_size,
        ..LambdaCode::default()
    });
    Ok(Some(kept))
}

/// Checks a zip, and returns the size of its files.
async fn measure_zip(bytes: Bytes) -> Result<u64, ApiError> {
    let measuring = tokio::task::spawn_blocking(move || {
        let mut total = 0;
        let checked =
            zip::read(&bytes, |_, _, content| std::io::copy(content, &mut std::io::sink()).map(|size| total += size));
        checked.map(|()| total)
    });
    let measured = measuring.await.map_err(|error| ApiError::Unavailable(error.to_string()))?;
    measured.map_err(|error| invalid(Gap, error.to_string()).into())
}

/// An image, with its digest if the cluster's own registry has the image.
async fn pinned(host: &dyn Host, image_uri: String) -> Result<LambdaCode, ApiError> {
    if !(1..=FUNCTION_IMAGE_BYTES_MAX).contains(&image_uri.len())
        || !image_uri.bytes().all(|byte| byte.is_ascii_graphic())
    {
        return Err(
            invalid(Aws, format!("Source image {image_uri:.256} is not valid. Provide a valid source image.")).into()
        );
    }
    let found = async {
        let Some((repository, reference)) = Repository::of_image(host, &image_uri).await? else { return Ok(None) };
        repository.manifest(reference).await
    };
    let image_digest = match found.await {
        Ok(Some(manifest)) => manifest.digest,
        // The agents may have the image already, or get it from elsewhere.
        Ok(None) | Err(ApiError::Aws(_)) => String::new(),
        Err(error) => return Err(error),
    };
    Ok(LambdaCode { image_uri, image_digest, ..LambdaCode::default() })
}

/// Gives the functions in a response their variables, their runtime's version and the URL of their code.
pub(super) fn complete(host: &dyn Host, state: &State, scope: &Scope, response: &mut Response) {
    for configuration in configurations(response).into_iter().flatten() {
        open_configuration(host, state, scope, configuration);
        // The items of lists have neither a state nor this field.
        if configuration.state.is_some() && configuration.runtime.is_some() {
            configuration.runtime_version_config = Some(runtimes::version(scope, configuration.runtime()));
        }
    }
    super::downloads::add_location(host, response);
}

/// The functions of a region, with their variables decrypted.
pub fn opened_functions(host: &dyn Host, account: &Account<'_>) -> Result<Vec<FunctionConfiguration>, Unreadable> {
    let mut functions: Vec<FunctionConfiguration> =
        account.list("lambda:ListFunctions", serde_json::json!({}), "Functions")?;
    for function in &mut functions {
        open_configuration(host, account.query.state, account.query.scope, function);
    }
    Ok(functions)
}

pub(super) fn open_configuration(
    host: &dyn Host,
    state: &State,
    scope: &Scope,
    configuration: &mut FunctionConfiguration,
) {
    provision::open_variables(configuration, |name| {
        let (_, version) = Query::new(state, scope).secret_version(name, None, None)?;
        open_secret(host.vault(), scope, version)
    });
}
