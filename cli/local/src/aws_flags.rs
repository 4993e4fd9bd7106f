//! The flags for the AWS port, which `drydock up` and `drydock controller` share.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_controller::config::{AwsPort, check_fallback, check_keys, check_public_name};

/// What the port for AWS's clients is told beside its address.
#[derive(Debug, Default, Clone, clap::Args)]
pub struct AwsFlags {
    /// Requires AWS clients to sign with a key from this file, which has the format of AWS's shared credentials file. Without this option,
    /// any credentials are accepted. This option alone leaves the other ports open.
    #[arg(long, value_name = "FILE")]
    require_signature: Option<PathBuf>,
    /// Applies AWS's published request limits, so that you can test how clients handle ThrottlingException. Each controller counts
    /// separately.
    #[arg(long)]
    aws_throttling: bool,
    /// Forwards requests for services that Drydock lacks to another local cloud, such as moto's server or LocalStack at
    /// http://127.0.0.1:5000. Without this option, they are refused. To forward one service, write SERVICE=URL, such as
    /// dynamodb=http://127.0.0.1:8000; repeat for more.
    #[arg(long, value_name = "URL", value_parser = fallback_endpoint)]
    fallback_endpoint: Vec<(Option<String>, String)>,
    /// Services that Drydock serves itself despite a fallback endpoint, such as sqs,sns.
    #[arg(long, value_name = "SERVICES", value_delimiter = ',')]
    keep: Vec<String>,
}

impl AwsFlags {
    /// The settings of a port; flags win.
    #[must_use]
    pub fn over(&self, mut port: AwsPort) -> AwsPort {
        port.service_endpoints.retain(|service, _| !self.keep.contains(service));
        for (service, url) in self.fallback_endpoint.iter().cloned() {
            port.keep.retain(|kept| Some(kept) != service.as_ref());
            match service {
                Some(service) => port.service_endpoints.insert(service, url),
                None => port.fallback_endpoint.replace(url),
            };
        }
        port.keep.extend_from_slice(&self.keep);
        AwsPort {
            require_signature: self.require_signature.clone().or(port.require_signature),
            throttling: self.aws_throttling || port.throttling,
            ..port
        }
    }

    /// Whether the port serves the dashboard: a browser can't sign.
    #[must_use]
    pub const fn serves_dashboard(&self) -> bool {
        self.require_signature.is_none()
    }

    /// The file of keys that clients must sign with.
    pub(crate) fn keys_file(&self) -> Option<&Path> {
        self.require_signature.as_deref()
    }

    /// Whether anything is asked for.
    #[must_use]
    pub fn are_given(&self) -> bool {
        self.require_signature.is_some()
            || self.aws_throttling
            || !self.fallback_endpoint.is_empty()
            || !self.keep.is_empty()
    }

    /// The same for processes that are started elsewhere.
    ///
    /// # Errors
    /// The file of keys or the name of a service can't be used.
    pub fn checked(self) -> Result<Self, Failure> {
        self.over(AwsPort::at((Ipv4Addr::LOCALHOST, 0).into())).check().map_err(|error| Failure::Usage(error.0))?;
        let Some(file) = &self.require_signature else { return Ok(self) };
        check_keys(file).map_err(|error| Failure::Usage(error.to_string()))?;
        let file = std::path::absolute(file).map_err(Failure::system(format!("can't find {}", file.display())))?;
        Ok(Self { require_signature: Some(file), ..self })
    }
}

/// Reads `URL` or `SERVICE=URL`.
fn fallback_endpoint(text: &str) -> Result<(Option<String>, String), String> {
    let (service, url) = text.split_once('=').map_or((None, text), |(service, url)| (Some(service.to_owned()), url));
    check_fallback(url).map(|_| (service, url.to_owned())).map_err(|error| error.0)
}

/// One of [`drydock_controller::Config::public_names`].
///
/// # Errors
/// It is none.
pub fn public_name(text: &str) -> Result<String, String> {
    check_public_name(text).map(|()| text.to_owned()).map_err(|error| error.0)
}
