//! AWS's own prefix lists, of the services that gateway endpoints lead to. Which addresses these have on AWS isn't known here.

use drydock_kit::{AwsError, Query, Scope};
use siphasher::sip::SipHasher13;

use crate::filters::{Field, text};
use crate::lists::{Listed, ask, find};
use crate::proto::ec2::{DescribePrefixListsRequest, DescribePrefixListsResult, PrefixList, Tag};

/// Services that gateway endpoints lead to.
pub(crate) const GATEWAY_SERVICES: [&str; 2] = ["dynamodb", "s3"];

impl Listed for PrefixList {
    const UNKNOWN: (&'static str, &'static str) = ("InvalidPrefixListID.NotFound", "prefix list ID");
    const FIELDS: &'static [Field<Self>] = &[
        (&["prefix-list-id"], |list| text(list.prefix_list_id.as_ref())),
        (&["prefix-list-name"], |list| text(list.prefix_list_name.as_ref())),
    ];

    fn id(&self) -> &str {
        self.prefix_list_id()
    }

    fn tags(&self) -> &[Tag] {
        &[]
    }

    /// AWS's own have none.
    fn set_tags(&mut self, _: Vec<Tag>) {}
}

/// All of a region, each with the same id for ever.
pub(crate) fn prefix_lists(scope: &Scope) -> Vec<PrefixList> {
    let list = |service: &str| {
        let name = format!("com.amazonaws.{}.{service}", scope.region);
        PrefixList {
            cidrs: Vec::new(),
            prefix_list_id: Some(format!("pl-{:08x}", SipHasher13::new().hash(name.as_bytes()) >> 32)),
            prefix_list_name: Some(name),
        }
    };
    GATEWAY_SERVICES.into_iter().map(list).collect()
}

pub(super) fn describe_prefix_lists(
    query: &Query<'_>,
    request: &DescribePrefixListsRequest,
) -> Result<DescribePrefixListsResult, AwsError> {
    let (prefix_lists, next_token) =
        find(query, prefix_lists(query.scope), ask!(request, prefix_list_ids, "PrefixListIds"))?;
    Ok(DescribePrefixListsResult { next_token, prefix_lists })
}
