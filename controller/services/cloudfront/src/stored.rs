//! The stored-only settings of distributions.

use drydock_kit::Reader;
use drydock_kit::resources::items;
use drydock_kit::stored::{Descriptions, Kind, Setting, Source};
use drydock_kit::table::{Records, home};
use serde_json::Value;

use crate::table::{DISTRIBUTION, TABLE};

const NO_FUNCTION: &str = "no function runs, so `drydock dev` skips it, and any other cluster responds with 503";
const NO_SIGNATURE: &str = "no signature is verified, so `drydock dev` admits everybody, and any other cluster nobody";

pub(crate) const KINDS: &[Kind] = &[Kind {
    resource_type: "AWS::CloudFront::Distribution",
    source: Source::Global(distributions),
    id: "Id",
    name: "DomainName",
    settings: &[
        Setting::at("CacheBehaviors.Items.FunctionAssociations", NO_FUNCTION),
        Setting::at("CacheBehaviors.Items.LambdaFunctionAssociations", NO_FUNCTION),
        Setting::at("CacheBehaviors.Items.TrustedKeyGroups.Enabled", NO_SIGNATURE),
        Setting::at("CacheBehaviors.Items.TrustedSigners.Enabled", NO_SIGNATURE),
        Setting::at(
            "CacheBehaviors.Items.FieldLevelEncryptionId",
            "no field is encrypted, so `drydock dev` skips that, and any other cluster responds with 503",
        ),
        Setting::at("CacheBehaviors.Items.Compress", "only the origin compresses responses"),
        Setting::at("CacheBehaviors.Items.RealtimeLogConfigArn", "no logs are delivered"),
        Setting::at("ContinuousDeploymentPolicyId", "no request goes to the staging distribution"),
        Setting::at("Logging.Enabled", "no logs are written to the bucket"),
        Setting::at("Restrictions.GeoRestriction.RestrictionType", "viewers from all countries are served")
            .unless(&["none"]),
        Setting::at("WebACLId", "no request is inspected"),
    ],
}];

/// Each configuration, with the id and the domain name. The default behaviour is listed among the others, so that a setting has one path.
fn distributions(reader: &Reader<'_>) -> Descriptions {
    let scope = home(&TABLE, reader.query.scope);
    let records = Records::new(&TABLE, reader.query.state, &scope);
    let description = |mut row: Value| {
        let mut config = row["DistributionConfig"].take();
        let mut behaviors = items(&config["CacheBehaviors"]["Items"]).to_vec();
        behaviors.push(config["DefaultCacheBehavior"].take());
        config["CacheBehaviors"]["Items"] = behaviors.into();
        (config["Id"], config["DomainName"]) = (row["Id"].take(), row["DomainName"].take());
        config
    };
    Ok(records.all(records.kind(DISTRIBUTION)).into_iter().map(|record| description(record.members.into())).collect())
}
