//! Registries of images: which one an image's name says, and whether it is a private one of ECR's. The controllers, which ask
//! for an execution role, and the agents, which log in with it, say the same by it.

/// What ends the host of a private registry of ECR's, partition by partition. Those with `on.` answer by IPv6, too.
const ECR_DOMAINS: [&str; 9] = [
    "amazonaws.com",
    "amazonaws.com.cn",
    "amazonaws.eu",
    "on.aws",
    "on.amazonwebservices.com.cn",
    "sc2s.sgov.gov",
    "c2s.ic.gov",
    "cloud.adc-e.uk",
    "csp.hci.ic.gov",
];
/// Digits of the account that a registry of ECR's is of.
const ACCOUNT_DIGITS: usize = 12;

/// The registry that an image's name begins with: what comes before the first slash, where that can be a host. `None`: Docker Hub.
#[must_use]
pub fn host(image: &str) -> Option<&str> {
    let (host, _) = image.split_once('/')?;
    (host.contains(['.', ':']) || host == "localhost").then_some(host)
}

/// Whether an image, or a registry by its host, is in ECR's private registries, as AWS's own program for their logins tells them:
/// `ACCOUNT.dkr.ecr.REGION.amazonaws.com`, with `ecr-fips`, with `dkr-ecr` and in each partition's domain.
#[must_use]
pub fn is_ecr(image: &str) -> bool {
    EcrName::parse(image).is_some_and(|name| ECR_DOMAINS.contains(&name.domain))
}

/// The parts of a host that has the form of ECR's names, in any domain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EcrName<'a> {
    /// The registry's account.
    pub account: &'a str,
    /// The registry's region.
    pub region: &'a str,
    /// The rest of the host, with its port.
    pub domain: &'a str,
}

impl<'a> EcrName<'a> {
    /// Reads a host, or the host of an image.
    #[must_use]
    pub fn parse(image: &'a str) -> Option<Self> {
        let (account, rest) = image.split('/').next()?.split_once('.')?;
        let is_account = account.len() == ACCOUNT_DIGITS && account.bytes().all(|byte| byte.is_ascii_digit());
        let rest = rest.strip_prefix("dkr.ecr").or_else(|| rest.strip_prefix("dkr-ecr")).filter(|_| is_account)?;
        let (region, domain) = rest.strip_prefix("-fips").unwrap_or(rest).strip_prefix('.')?.split_once('.')?;
        (!region.is_empty()).then_some(Self { account, region, domain })
    }
}

#[cfg(test)]
mod tests {
    use super::{EcrName, host, is_ecr};

    #[test]
    fn a_name_that_is_derived_from_an_endpoint_has_its_region_but_is_not_aws() {
        for domain in ["127.0.0.1", "localhost", "localhost:4566", "drydock.example.com"] {
            let image = format!("123456789012.dkr.ecr.eu-west-1.{domain}/web:1");
            assert_eq!(EcrName::parse(&image), Some(EcrName { account: "123456789012", region: "eu-west-1", domain }));
            assert!(!is_ecr(&image));
        }
    }

    #[test]
    fn private_registries_of_ecr() {
        for (image, expected) in [
            ("123456789012.dkr.ecr.eu-west-1.amazonaws.com/web:1", true),
            ("123456789012.dkr.ecr.eu-west-1.amazonaws.com", true),
            ("123456789012.dkr.ecr-fips.us-gov-west-1.amazonaws.com/team/web", true),
            ("123456789012.dkr-ecr.eu-west-1.on.aws/web", true),
            ("123456789012.dkr-ecr-fips.us-east-1.on.aws/web", true),
            ("123456789012.dkr.ecr.cn-north-1.amazonaws.com.cn/web", true),
            ("123456789012.dkr-ecr.cn-north-1.on.amazonwebservices.com.cn/web", true),
            ("123456789012.dkr.ecr.eusc-de-east-1.amazonaws.eu/web", true),
            ("public.ecr.aws/nginx/nginx", false),
            ("nginx", false),
            ("example.com/123456789012.dkr.ecr.eu-west-1.amazonaws.com/web", false),
            ("123456789012.dkr.ecr.eu-west-1.amazonaws.com.example.com/web", false),
            ("123456789012.dkr.ecrs.eu-west-1.amazonaws.com/web", false),
            ("12345.dkr.ecr.eu-west-1.amazonaws.com/web", false),
            ("123456789012.dkr.ecr..amazonaws.com/web", false),
        ] {
            assert_eq!(is_ecr(image), expected, "{image}");
        }
    }

    #[test]
    fn an_image_says_its_registry() {
        for (image, expected) in [
            ("nginx:1", None),
            ("team/web", None),
            ("localhost/web", Some("localhost")),
            ("localhost:5000/web", Some("localhost:5000")),
            ("r.example/team/web@sha256:ab", Some("r.example")),
        ] {
            assert_eq!(host(image), expected, "{image}");
        }
    }
}
