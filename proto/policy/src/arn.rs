//! Amazon Resource Names of any service.

/// The fields of `arn:PARTITION:SERVICE:REGION:ACCOUNT:RESOURCE`. Any of them may be empty or have wildcards, as in a policy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Arn<'a> {
    /// Such as `aws` or `aws-cn`.
    pub partition: &'a str,
    /// The service's name in actions.
    pub service: &'a str,
    /// Empty for a global resource.
    pub region: &'a str,
    /// Empty for a bucket, and `aws` for a resource that AWS manages.
    pub account: &'a str,
    /// The rest, which may have further colons.
    pub resource: &'a str,
}

impl<'a> Arn<'a> {
    /// `None` if the text doesn't start with `arn:`, or has fewer than six fields.
    #[must_use]
    pub fn parse(text: &'a str) -> Option<Self> {
        // A set of characters is searched by a plain loop, which is quicker for such short fields.
        let mut fields = text.strip_prefix("arn:")?.splitn(5, [':']);
        Some(Self {
            partition: fields.next()?,
            service: fields.next()?,
            region: fields.next()?,
            account: fields.next()?,
            resource: fields.next()?,
        })
    }

    /// Whether the ARN names an account other than this one.
    #[must_use]
    pub fn is_foreign_to(&self, account: &str) -> bool {
        !self.account.is_empty() && self.account != account
    }

    /// Whether the resource can be in this region and account. An empty field fits any.
    #[must_use]
    pub fn is_in(&self, region: &str, account: &str) -> bool {
        !self.is_foreign_to(account) && (self.region.is_empty() || self.region == region)
    }
}
