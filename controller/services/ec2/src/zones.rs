//! Availability Zones: those that container instances and subnets are in.

use drydock_kit::{AwsError, Query, refused};

use crate::filters::{Field, select, text};
use crate::in_earnest;
use crate::proto::ec2::{
    AvailabilityZone, AvailabilityZoneOptInStatus, AvailabilityZoneState, DescribeAvailabilityZonesRequest,
    DescribeAvailabilityZonesResult,
};

const FIELDS: &[Field<AvailabilityZone>] = &[
    (&["group-name"], |zone| text(zone.group_name.as_ref())),
    (&["message"], |_| Vec::new()),
    (&["opt-in-status"], |_| vec!["opt-in-not-required".to_owned()]),
    (&["parent-zone-id", "parent-zone-name"], |_| Vec::new()),
    (&["region-name"], |zone| text(zone.region_name.as_ref())),
    (&["state"], |_| vec!["available".to_owned()]),
    (&["zone-id"], |zone| text(zone.zone_id.as_ref())),
    (&["zone-name"], |zone| text(zone.zone_name.as_ref())),
    (&["zone-type"], |zone| text(zone.zone_type.as_ref())),
];

/// AWS's id of a zone, `use1-az2` for us-east-1b; `None` where its name isn't its region's and a letter. On AWS letters and numbers
/// are matched anew for each account; here they are in order.
pub(super) fn zone_id(region: &str, zone: &str) -> Option<String> {
    let letter = zone.strip_prefix(region).and_then(|letter| letter.bytes().next().filter(|_| letter.len() == 1))?;
    let number = letter.checked_sub(b'a').filter(|number| *number < 26)? + 1;
    let mut id = String::new();
    for (at, word) in region.split('-').enumerate() {
        match word {
            // The continent's, and the number at the end.
            word if at == 0 || word.bytes().all(|b| b.is_ascii_digit()) => id.push_str(word),
            "northeast" => id.push_str("ne"),
            "northwest" => id.push_str("nw"),
            "southeast" => id.push_str("se"),
            "southwest" => id.push_str("sw"),
            word => id.extend(word.chars().next()),
        }
    }
    Some(format!("{id}-az{number}"))
}

fn zone(region: &str, name: &str) -> AvailabilityZone {
    AvailabilityZone {
        group_name: Some(format!("{region}-zg-1")),
        network_border_group: Some(region.to_owned()),
        opt_in_status: Some(AvailabilityZoneOptInStatus::OptInNotRequired.into()),
        region_name: Some(region.to_owned()),
        state: Some(AvailabilityZoneState::Available.into()),
        zone_id: zone_id(region, name),
        zone_name: Some(name.to_owned()),
        zone_type: Some("availability-zone".to_owned()),
        ..AvailabilityZone::default()
    }
}

pub(super) fn describe_availability_zones(
    query: &Query<'_>,
    request: &DescribeAvailabilityZonesRequest,
) -> Result<DescribeAvailabilityZonesResult, AwsError> {
    in_earnest(request.dry_run())?;
    let Query { state, scope, .. } = *query;
    let known: Vec<AvailabilityZone> = state.known_zones(scope).iter().map(|name| zone(&scope.region, name)).collect();
    let names = request.zone_names.iter().map(|name| (name, AvailabilityZone::zone_name as fn(&_) -> &str));
    let ids = request.zone_ids.iter().map(|id| (id, AvailabilityZone::zone_id as fn(&_) -> &str));
    let asked: Vec<_> = names.chain(ids).collect();
    if let Some((name, _)) = asked.iter().find(|(name, of)| !known.iter().any(|zone| of(zone) == name.as_str())) {
        return Err(refused("InvalidParameterValue", format!("Invalid availability zone: [{name}]")));
    }
    let is_asked =
        |zone: &AvailabilityZone| asked.is_empty() || asked.iter().any(|(name, of)| of(zone) == name.as_str());
    let availability_zones = select(known.into_iter().filter(is_asked).collect(), &request.filters, FIELDS, |_| &[])?;
    Ok(DescribeAvailabilityZonesResult { availability_zones })
}
