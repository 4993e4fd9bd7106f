//! Follows each behaviour of a CloudFront distribution to its origin, by the route that edges take. Distributions are global, so each
//! region examines all of them, and reports on its own load balancers and buckets.

use drydock_kit::Premise;
use drydock_model::published::split_authority;
use drydock_proto::control::{FindingResource, Respect};
use drydock_proto::edge::{CacheBehavior, RequestValues};
use drydock_proto::elasticloadbalancingv2::{self as elb, Listener, LoadBalancerSchemeEnum, ProtocolEnum};
use drydock_services::cloudfront::compile;
use drydock_services::cloudfront::configuration::{Distribution, Origin, OriginProtocol, ViewerProtocol};
use drydock_services::cloudfront::origins::{Balancer, Bucket, BucketReader, Destination, Finder};
use drydock_storage::buckets::{OutsideRead, Outsider, region_of};
use serde::Deserialize;
use serde_json::json;

use crate::{Account, Consequence, Draft, Report, Rule, Unreadable, is_placeholder};

const TYPE: &str = "AWS::CloudFront::Distribution";
/// The only region whose certificates CloudFront takes.
const CERTIFICATE_REGION: &str = "us-east-1";

pub(super) const BAD_ORIGIN: Rule = Rule {
    name: "unreachable-origin",
    meaning: "A CloudFront distribution can't connect to its load balancer, or may not read its bucket.",
    consequence: Consequence::Downtime,
    aws_errors: &["CloudFront wasn't able to connect to the origin"],
};

pub(super) const CERTIFICATE_ELSEWHERE: Rule = Rule {
    name: "certificate-region",
    meaning: "A CloudFront distribution has a certificate that isn't in us-east-1.",
    consequence: Consequence::Refused,
    aws_errors: &["InvalidViewerCertificate"],
};

pub(super) const ORIGIN_NAME: Rule = Rule {
    name: "origin-name",
    meaning: "An origin of a CloudFront distribution has a URL or an ARN instead of a domain name.",
    consequence: Consequence::Refused,
    aws_errors: &["origin name cannot contain a colon"],
};

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Described {
    certificate: Certificate,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Certificate {
    domain_name: String,
    #[serde(default)]
    subject_alternative_names: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct BucketPolicy {
    policy: String,
}

/// One behaviour with one of its origins.
struct Route<'a, 's> {
    account: &'a Account<'s>,
    distribution: &'a Distribution,
    behavior: &'a CacheBehavior,
    /// Viewers that may use either protocol might never use HTTPS.
    has_only_https_viewers: bool,
    has_function: bool,
    origin: &'a Origin,
}

pub(super) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    let (state, scope) = (account.query.state, &Distribution::home(account.query.scope));
    // A check of templates has only the region of its stacks.
    let owns_distributions = account.is_offline() || scope == account.query.scope;
    let finder = Finder::new(state);
    for distribution in Distribution::all(state, scope) {
        let distribution =
            &distribution.map_err(|reason| Unreadable::Malformed("cloudfront:GetDistribution".to_owned(), reason))?;
        if owns_distributions {
            examine_certificate(account, distribution, report);
            for origin in &distribution.config.origins.items {
                // Here, the host that a stack cuts out of an API's URL has a port, and may keep its scheme.
                if !matches!(finder.destination(scope, origin), Destination::Gateway(_)) {
                    examine_origin_name(account, distribution, origin, report);
                }
            }
        }
        let config = &distribution.config;
        for behavior in config.behaviors().filter(|_| config.enabled) {
            let compiled = &compile::behavior(state, scope, behavior);
            let has_only_https_viewers = !matches!(behavior.viewer_protocol_policy, ViewerProtocol::AllowAll);
            let has_function = behavior.functions().next().is_some();
            for origin in config.origins_of(behavior) {
                let route =
                    Route { account, distribution, behavior: compiled, has_only_https_viewers, has_function, origin };
                match finder.destination(scope, origin) {
                    Destination::Balancer(balancer) => route.examine_balancer(&balancer, report)?,
                    Destination::Bucket(bucket) => route.examine_bucket(&bucket, report)?,
                    Destination::Gateway(_) if owns_distributions => route.examine_gateway(report),
                    Destination::Gateway(_) | Destination::Outside => {}
                }
            }
        }
    }
    Ok(())
}

fn examine_certificate(account: &Account<'_>, distribution: &Distribution, report: &mut Report) {
    let arn = &distribution.config.viewer_certificate.arn;
    // The region of an invented certificate says nothing about the real one.
    let is_known = !is_placeholder(arn) && !account.is_stand_in(arn);
    let parts: Vec<&str> = arn.split(':').collect();
    if let ["arn", "aws", "acm", region, ..] = parts[..]
        && is_known
        && region != CERTIFICATE_REGION
    {
        let cause = format!(
            "The distribution's certificate is in {region}, but CloudFront takes only those of {CERTIFICATE_REGION}."
        );
        let draft = CERTIFICATE_ELSEWHERE.would_fail(account.resource(TYPE, &distribution.id, ""), cause);
        report.add(
            draft
                .symptom("CloudFront refuses the distribution.")
                .fix(format!("Create the certificate in {CERTIFICATE_REGION}.")),
        );
    }
}

fn examine_origin_name(account: &Account<'_>, distribution: &Distribution, origin: &Origin, report: &mut Report) {
    let name = &origin.domain_name;
    if !name.contains(':') || is_placeholder(name) || account.is_stand_in(name) {
        return;
    }
    let resource = account.resource(TYPE, &distribution.id, "");
    // A report shows an ARN as its resource's name, in which the reader would see no colon.
    let (cause, fix) = if name.starts_with("arn:") {
        (
            format!("The origin {} has an ARN as its domain name.", origin.id),
            "Give the resource's host, such as a load balancer's DNS name or a bucket's regional domain name.",
        )
    } else {
        (
            format!("The origin {} has a colon in its domain name {name}.", origin.id),
            "Give only the host's name. The protocol, the port and the path have fields of their own.",
        )
    };
    let draft = if has_form_of_local_url(name) {
        let doubt = "A name with a port may come from a URL of Drydock, which has no port on AWS.";
        ORIGIN_NAME.not_checked(resource, format!("{cause} {doubt}"))
    } else {
        ORIGIN_NAME.would_fail(resource, cause).symptom("CloudFront refuses the distribution.")
    };
    report.add(draft.fix(fix));
}

/// Whether this is `host:port`, or such a URL with the `http://` that remains when a stack removes `https://`.
fn has_form_of_local_url(name: &str) -> bool {
    let authority = name.trim_start_matches("http://").split('/').next().unwrap_or(name);
    matches!(split_authority(authority), (host, Some(_)) if !host.contains(':'))
}

impl Route<'_, '_> {
    fn finding(&self, resource: FindingResource, cause: String) -> Draft {
        if self.has_function {
            let doubt = "The behaviour has a function, which may choose another host or origin.";
            BAD_ORIGIN.not_checked(resource, format!("{cause} {doubt}"))
        } else {
            BAD_ORIGIN.would_fail(resource, cause)
        }
    }

    /// Also true if an invented header or an unknown policy might forward it.
    fn may_forward_host(&self) -> bool {
        let has_host = |values: &RequestValues| {
            values.headers.as_ref().is_some_and(|headers| {
                headers.names.iter().any(|name| name == "host") != headers.is_inverted
                    || headers.names.iter().any(|name| is_placeholder(name))
            })
        };
        self.behavior.in_key.iter().chain(&self.behavior.forwarded).any(has_host)
    }

    fn examine_gateway(&self, report: &mut Report) {
        let has_own_name = [".execute-api.", ".lambda-url."].iter().any(|part| self.origin.domain_name.contains(part));
        let values = self.behavior.in_key.iter().chain(&self.behavior.forwarded);
        // A function is unsupported too, but it only turns the finding into a doubt.
        let is_certain = (self.has_function || self.behavior.unsupported.is_empty())
            && !values
                .filter_map(|values| values.headers.as_ref())
                .flat_map(|headers| &headers.names)
                .any(|name| is_placeholder(name));
        if has_own_name && is_certain && self.may_forward_host() {
            let cause = format!(
                "The origin {} finds its API by the Host header, but CloudFront forwards the viewer's.",
                self.origin.id
            );
            let draft = self.finding(self.account.resource(TYPE, &self.distribution.id, ""), cause);
            report
                .add(draft.symptom("Viewers get 403.").fix("Use the origin request policy AllViewerExceptHostHeader."));
        }
    }

    fn examine_balancer(&self, balancer: &Balancer, report: &mut Report) -> Result<(), Unreadable> {
        let (account, description) = (self.account, &balancer.description);
        let arn = description.load_balancer_arn();
        if balancer.scope != *account.query.scope || account.is_stand_in(arn) {
            return Ok(());
        }
        let (port, uses_https) = balancer.port_for(self.has_only_https_viewers);
        let is_optional =
            matches!(balancer.connection.origin_protocol_policy, OriginProtocol::MatchViewer) && !uses_https;
        let (cause, fix) = match balancer.listener(account.query.state, port) {
            _ if description.scheme() == LoadBalancerSchemeEnum::Internal && !balancer.is_vpc_origin => (
                "CloudFront connects from the internet, but the load balancer is internal.".to_owned(),
                "Make the origin a VPC origin, or the load balancer internet-facing.",
            ),
            None if is_optional => return Ok(()),
            None => (
                format!("CloudFront connects to port {port}, where the load balancer has no listener."),
                "Add the listener, or correct the origin's protocol policy.",
            ),
            Some(listener)
                if listener.protocol() == if uses_https { ProtocolEnum::Http } else { ProtocolEnum::Https } =>
            {
                (
                    format!("CloudFront and the listener at port {port} don't agree on whether to use TLS."),
                    "Correct the origin's port or its protocol policy.",
                )
            }
            Some(listener) if listener.protocol() == ProtocolEnum::Https => {
                let Some(cause) = self.uncovered_host(balancer, &listener)? else { return Ok(()) };
                (
                    cause,
                    "Add the name to the listener's certificate and forward the Host header, or give the origin a name that the certificate has.",
                )
            }
            Some(_) => return Ok(()),
        };
        let resource =
            account.resource("AWS::ElasticLoadBalancingV2::LoadBalancer", arn, description.load_balancer_name());
        let draft = self.finding(resource, cause).symptom("CloudFront responds with 502 or 504.");
        let user = account.resource(TYPE, &self.distribution.id, "");
        report.add(draft.rests_on(Premise::Port(port.unsigned_abs())).fix(fix).affects(&user));
        Ok(())
    }

    /// CloudFront accepts a certificate for the origin's name or for a forwarded host. No certificate can have a load balancer's own name.
    fn uncovered_host(&self, balancer: &Balancer, listener: &Listener) -> Result<Option<String>, Unreadable> {
        let aliases = if self.may_forward_host() { &self.distribution.config.aliases.items[..] } else { &[] };
        if aliases.is_empty() && balancer.has_own_name {
            return Ok(Some(
                "CloudFront uses HTTPS, but no certificate can have the load balancer's own name.".to_owned(),
            ));
        }
        let Some(names) = certified_names(self.account, listener)? else { return Ok(None) };
        let origin_name = &self.origin.domain_name;
        let is_covered = |host: &str| {
            let parent = host.split_once('.').map_or("", |(_, parent)| parent);
            let covers = |name: &String| {
                name.eq_ignore_ascii_case(host)
                    || name.strip_prefix("*.").is_some_and(|own| own.eq_ignore_ascii_case(parent))
            };
            names.iter().any(covers)
        };
        let has_doubts = names.iter().chain(aliases).any(|name| is_placeholder(name));
        if has_doubts || (!balancer.has_own_name && (is_placeholder(origin_name) || is_covered(origin_name))) {
            return Ok(None);
        }
        if aliases.is_empty() {
            return Ok(Some(format!(
                "CloudFront connects to {origin_name}, but no certificate of the listener has that name."
            )));
        }
        let host = aliases.iter().find(|host| !is_covered(host));
        Ok(host.map(|host| format!("CloudFront serves {host}, but no certificate of the listener has that name.")))
    }

    /// The objects that a bucket will have are unknown, so only a bucket that lets the distribution read none of them is reported.
    fn examine_bucket(&self, bucket: &Bucket, report: &mut Report) -> Result<(), Unreadable> {
        let account = self.account;
        let query = &account.query;
        let reader = match &bucket.reader {
            BucketReader::Service | BucketReader::Unknown => Outsider::Distribution(&self.distribution.arn),
            BucketReader::Identity { id, canonical_user } => Outsider::Identity { id, canonical_user },
            BucketReader::Anybody => Outsider::Anybody,
        };
        let read = OutsideRead { reader, referer: None, user_agent: None };
        let arn = format!("arn:aws:s3:::{}", bucket.name);
        let is_known = |id: &str| !account.is_incomplete(id, Respect::Permissions);
        let is_own = (account.is_declared(&arn) || account.is_declared(&bucket.name) || !account.is_offline())
            && is_known(&arn)
            && is_known(&bucket.name);
        if !is_own || region_of(query, &bucket.name).as_ref() != Some(&query.scope.region) {
            return Ok(());
        }
        let is_invented = match account.read("s3:GetBucketPolicy", &json!({ "Bucket": bucket.name })) {
            Ok(BucketPolicy { policy }) => is_placeholder(&policy),
            Err(Unreadable::Refused(_, error)) if error.name.as_str() == "NoSuchBucketPolicy" => false,
            Err(error) => return Err(error),
        };
        let may = |action| read.may_use_any(query, &bucket.name, action);
        if is_invented || may("s3:GetObject") {
            return Ok(());
        }
        let takes_uploads = self.behavior.methods.iter().any(|method| method == "PUT") && may("s3:PutObject");
        let doubt = match bucket.reader {
            _ if takes_uploads => Some("The bucket may be meant only for uploads."),
            BucketReader::Anybody => {
                Some("Its requests aren't signed, so a condition, an object's ACL or a redirect may decide.")
            }
            BucketReader::Unknown => Some("Its origin access control or identity is unknown."),
            BucketReader::Service | BucketReader::Identity { .. } => None,
        };
        let resource = account.resource("AWS::S3::Bucket", &arn, &bucket.name);
        let cause =
            format!("No statement of the bucket's policy lets the distribution {} read objects.", self.distribution.id);
        let draft = match doubt {
            Some(doubt) => BAD_ORIGIN.not_checked(resource, format!("{cause} {doubt}")),
            None => self.finding(resource, cause).symptom("Viewers get 403."),
        };
        let fix = "Allow s3:GetObject in the bucket's policy for the distribution's origin access control or identity.";
        report.add(draft.fix(fix).affects(&account.resource(TYPE, &self.distribution.id, "")));
        Ok(())
    }
}

/// The names in a listener's certificates. `None` unless the stacks create all of them, because only those are known in full.
fn certified_names(account: &Account<'_>, listener: &Listener) -> Result<Option<Vec<String>>, Unreadable> {
    let request = json!({ "ListenerArn": listener.listener_arn() });
    let listed: elb::DescribeListenerCertificatesOutput =
        account.read("elasticloadbalancingv2:DescribeListenerCertificates", &request)?;
    let mut names = Vec::new();
    for arn in listed.certificates.iter().map(elb::Certificate::certificate_arn) {
        if !account.is_declared(arn) {
            return Ok(None);
        }
        let Described { certificate } = account.read("acm:DescribeCertificate", &json!({ "CertificateArn": arn }))?;
        names.push(certificate.domain_name);
        names.extend(certificate.subject_alternative_names);
    }
    Ok(Some(names))
}
