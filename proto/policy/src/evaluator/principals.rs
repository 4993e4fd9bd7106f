//! Who makes a call, and whether a statement names that caller.

use super::{Request, RolePolicies, Truth};
use crate::document::{Names, Selection};
use crate::{Arn, Effect};

const BALANCER_LOGS: &str = "logdelivery.elasticloadbalancing.amazonaws.com";
/// In the older regions, a bucket's policy may name this account of AWS's instead of [`BALANCER_LOGS`].
const BALANCER_ACCOUNTS: &[(&str, &str)] = &[
    ("af-south-1", "098369216593"),
    ("ap-east-1", "754344448648"),
    ("ap-northeast-1", "582318560864"),
    ("ap-northeast-2", "600734575887"),
    ("ap-northeast-3", "383597477331"),
    ("ap-south-1", "718504428378"),
    ("ap-southeast-1", "114774131450"),
    ("ap-southeast-2", "783225319266"),
    ("ap-southeast-3", "589379963580"),
    ("ca-central-1", "985666609251"),
    ("cn-north-1", "638102146993"),
    ("cn-northwest-1", "037604701340"),
    ("eu-central-1", "054676820928"),
    ("eu-north-1", "897822967062"),
    ("eu-south-1", "635631232127"),
    ("eu-west-1", "156460612806"),
    ("eu-west-2", "652711504416"),
    ("eu-west-3", "009996457667"),
    ("me-south-1", "076674570225"),
    ("sa-east-1", "507241528517"),
    ("us-east-1", "127311923021"),
    ("us-east-2", "033677994240"),
    ("us-gov-east-1", "190560391635"),
    ("us-gov-west-1", "048591011584"),
    ("us-west-1", "027434742980"),
    ("us-west-2", "797873946194"),
];

/// Who makes a call.
#[derive(Debug, Clone, Copy)]
pub enum Principal<'a> {
    /// A session of a role.
    Role(&'a RolePolicies),
    /// One of AWS's services.
    Service {
        /// Such as `events.amazonaws.com`.
        name: &'a str,
        /// Policies may also name the service with this region.
        region: &'a str,
    },
    /// An origin access identity of CloudFront. Policies name it in either way.
    OriginIdentity {
        /// Its ARN, which belongs to an account of AWS's.
        arn: &'a str,
        /// Its canonical user in S3.
        canonical_user: &'a str,
    },
    /// A client without credentials.
    Anonymous,
    /// Somebody whom Drydock doesn't know.
    Unknown,
}

/// How closely a statement must name a role. Each level includes the levels before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Naming {
    /// By `*` or by a session's ARN. Not even a permissions boundary limits such a grant.
    Session,
    /// By its ARN.
    Role,
    /// By its account, which leaves the decision to the role's own policies.
    Account,
}

impl Selection<Names> {
    pub(super) fn is_everybody(&self) -> bool {
        !self.is_negated() && self.chosen().is_some_and(|names| names.all().eq(["*"]))
    }

    /// The principals inside a sentence.
    pub(super) fn describe(&self) -> String {
        let names: Vec<&str> = self.chosen().into_iter().flat_map(Names::all).map(String::as_str).collect();
        match names.join(", ") {
            names if names.is_empty() => "other principals".to_owned(),
            names if self.is_negated() => format!("everybody except {names}"),
            names => names,
        }
    }

    pub(super) fn include(&self, request: &Request<'_>, naming: Naming, effect: Effect) -> Truth {
        let Some(names) = self.chosen() else { return Truth::No };
        let has_boundary = matches!(request.principal, Principal::Role(role) if role.boundary.is_some());
        // IAM's guide warns that `NotPrincipal` can't except a role with a permissions boundary from a Deny.
        if self.is_negated() && effect == Effect::Deny && has_boundary {
            return Truth::Yes;
        }
        // Excepting an account doesn't except its roles.
        let naming = if self.is_negated() { Naming::Role } else { naming };
        let identities = names.identities.iter().map(|written| names_identity(written, request, naming));
        let services = names.services.iter().map(|written| names_service(written, request));
        let users = names.canonical_users.iter().map(|written| {
            matches!(request.principal, Principal::OriginIdentity { canonical_user, .. } if canonical_user == written).into()
        });
        Truth::any(identities.chain(services).chain(users)).negated_if(self.is_negated())
    }
}

fn names_identity(written: &str, request: &Request<'_>, naming: Naming) -> Truth {
    let arn = Arn::parse(written);
    let account = arn.filter(|arn| arn.resource == "root").map_or(written, |arn| arn.account);
    let is_placeholder = request.context.is_placeholder(written);
    match request.principal {
        _ if written == "*" => Truth::Yes,
        Principal::Role(role) if written == role.arn => (naming >= Naming::Role).into(),
        Principal::Role(role) if account == role.account => (naming == Naming::Account).into(),
        Principal::Role(role) => {
            arn.map_or(Truth::No, |arn| names_session(arn, role)).max(Truth::maybe_if(is_placeholder))
        }
        Principal::Service { name: BALANCER_LOGS, region } => {
            Truth::from(BALANCER_ACCOUNTS.contains(&(region, account))).max(Truth::maybe_if(is_placeholder))
        }
        // S3 stores the spaces of such an ARN as underscores.
        Principal::OriginIdentity { arn, .. } => (written.replace('_', " ") == arn).into(),
        Principal::Service { .. } | Principal::Anonymous => Truth::No,
        Principal::Unknown => Truth::Maybe,
    }
}

fn names_session(arn: Arn<'_>, role: &RolePolicies) -> Truth {
    let session = arn.resource.strip_prefix(&format!("assumed-role/{}/", role.name));
    match (session.filter(|_| arn.account == role.account), &role.session.name) {
        (None, _) => Truth::No,
        (Some(_), None) => Truth::Maybe,
        (Some(written), Some(name)) => (written == name).into(),
    }
}

fn names_service(written: &str, request: &Request<'_>) -> Truth {
    let Principal::Service { name, region } = request.principal else { return Truth::No };
    if request.context.is_placeholder(written) {
        return Truth::Maybe;
    }
    let global_name = written.trim_end_matches(".cn").replacen(&format!(".{region}."), ".", 1);
    global_name.eq_ignore_ascii_case(name).into()
}
