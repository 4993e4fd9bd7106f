//! How a deployment's hook names its function. An HTTP address can take the place of a Lambda function: the hook gives either the
//! address, or the function's ARN while a parameter has the address.

use crate::arn::partition;
use crate::error::AwsError;
use crate::error::Origin::Gap;

/// Before the function's name, the name of the parameter that has its address.
pub const PARAMETERS: &str = "/drydock/functions/";
/// The longest address.
const ADDRESS_BYTES_MAX: usize = 2_048;
/// The longest name or alias of a function.
const NAME_BYTES_MAX: usize = 128;

/// Where a function is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Function<'a> {
    /// At an HTTP address.
    At(&'a str),
    /// At the address that this parameter has. Without the parameter, it is the Lambda function itself.
    Parameter(String),
}

/// Reads what a request names as a function.
///
/// # Errors
/// `InvalidParameterException`: it is neither a function's ARN nor an HTTP address.
pub fn function(target: &str) -> Result<Function<'_>, AwsError> {
    if target.contains("://") {
        return check_address(target)
            .map(|()| Function::At(target))
            .map_err(|error| AwsError::invalid_parameter(Gap, error));
    }
    name_in_arn(target).map(|name| Function::Parameter(format!("{PARAMETERS}{name}"))).ok_or_else(|| {
        AwsError::invalid_parameter(
            Gap,
            format!("{target} is neither the ARN of a Lambda function nor an HTTP address that stands for one."),
        )
    })
}

/// The message for a hook whose function doesn't exist, and has no address in this parameter.
#[must_use]
pub fn missing(target: &str, parameter: &str) -> String {
    format!(
        "The function {target} doesn't exist. Create it, or put an HTTP address that stands for it into the parameter {parameter}."
    )
}

/// Checks an address that stands for a function.
///
/// # Errors
/// What is wrong with it.
pub fn check_address(address: &str) -> Result<(), String> {
    let Some(rest) = address.strip_prefix("http://") else {
        return Err(format!("An address that stands for a Lambda function must begin with http://, not be {address}."));
    };
    let host = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let plain = address.bytes().all(|byte| byte.is_ascii_graphic());
    if host.is_empty() || host.starts_with(':') || host.contains('@') || !plain || address.len() > ADDRESS_BYTES_MAX {
        return Err(format!("{address} isn't an HTTP address."));
    }
    Ok(())
}

/// `arn:aws:lambda:REGION:ACCOUNT:function:NAME`, with or without a version or alias.
fn name_in_arn(arn: &str) -> Option<&str> {
    let parts: Vec<&str> = arn.split(':').collect();
    let ["arn", part, "lambda", region, account, "function", name, ref version @ ..] = parts[..] else {
        return None;
    };
    let is_name = |text: &str| {
        let letter = |byte: u8| byte.is_ascii_alphanumeric() || b"-_$".contains(&byte);
        (1..=NAME_BYTES_MAX).contains(&text.len()) && text.bytes().all(letter)
    };
    let in_account = account.len() == 12 && account.bytes().all(|byte| byte.is_ascii_digit());
    let known = part == partition(region) && !region.is_empty() && in_account;
    (known && is_name(name) && version.len() <= 1 && version.iter().all(|text| is_name(text))).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_function_is_an_address_or_an_arn() {
        let parameter = |name: &str| Ok(Function::Parameter(format!("/drydock/functions/{name}")));
        let arn = "arn:aws:lambda:us-east-1:123456789012:function:check";
        assert_eq!(function(arn), parameter("check"));
        assert_eq!(function(&format!("{arn}:live")), parameter("check"));
        for address in ["http://127.0.0.1:9000", "http://hooks.internal/check?stage=all"] {
            assert_eq!(function(address), Ok(Function::At(address)));
        }
        let wrong = [
            "",
            "check",
            "https://hooks.example.com",
            "http://",
            "http://:80/",
            "http://a b/",
            "http://user@host/",
            "arn:aws:lambda:us-east-1:1:function:check",
            "arn:aws:sns:us-east-1:123456789012:function:check",
            "arn:aws:lambda:us-east-1:123456789012:function:a/b",
            "arn:aws:lambda:us-east-1:123456789012:function:check:live:more",
        ];
        for target in wrong {
            assert!(function(target).is_err(), "{target}");
        }
    }
}
