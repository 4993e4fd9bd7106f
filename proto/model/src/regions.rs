//! AWS's regions and their Availability Zones. Replicas validate subnets with this list, so a released list changes only with a schema.

/// One of AWS's regions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Region {
    /// Such as `us-east-1`.
    pub name: &'static str,
    /// Whether an account must enable the region before it can use it.
    pub is_opt_in: bool,
    zone_letters: &'static str,
}

/// The regions of the partitions `aws`, `aws-cn` and `aws-us-gov`, by name.
pub const REGIONS: &[Region] = &[
    Region { name: "af-south-1", is_opt_in: true, zone_letters: "abc" },
    Region { name: "ap-east-1", is_opt_in: true, zone_letters: "abc" },
    Region { name: "ap-east-2", is_opt_in: true, zone_letters: "abc" },
    Region { name: "ap-northeast-1", is_opt_in: false, zone_letters: "acd" },
    Region { name: "ap-northeast-2", is_opt_in: false, zone_letters: "abcd" },
    Region { name: "ap-northeast-3", is_opt_in: false, zone_letters: "abc" },
    Region { name: "ap-south-1", is_opt_in: false, zone_letters: "abc" },
    Region { name: "ap-south-2", is_opt_in: true, zone_letters: "abc" },
    Region { name: "ap-southeast-1", is_opt_in: false, zone_letters: "abc" },
    Region { name: "ap-southeast-2", is_opt_in: false, zone_letters: "abc" },
    Region { name: "ap-southeast-3", is_opt_in: true, zone_letters: "abc" },
    Region { name: "ap-southeast-4", is_opt_in: true, zone_letters: "abc" },
    Region { name: "ap-southeast-5", is_opt_in: true, zone_letters: "abc" },
    Region { name: "ap-southeast-6", is_opt_in: true, zone_letters: "abc" },
    Region { name: "ap-southeast-7", is_opt_in: true, zone_letters: "abc" },
    Region { name: "ca-central-1", is_opt_in: false, zone_letters: "abd" },
    Region { name: "ca-west-1", is_opt_in: true, zone_letters: "abc" },
    Region { name: "cn-north-1", is_opt_in: false, zone_letters: "abd" },
    Region { name: "cn-northwest-1", is_opt_in: false, zone_letters: "abc" },
    Region { name: "eu-central-1", is_opt_in: false, zone_letters: "abc" },
    Region { name: "eu-central-2", is_opt_in: true, zone_letters: "abc" },
    Region { name: "eu-north-1", is_opt_in: false, zone_letters: "abc" },
    Region { name: "eu-south-1", is_opt_in: true, zone_letters: "abc" },
    Region { name: "eu-south-2", is_opt_in: true, zone_letters: "abc" },
    Region { name: "eu-west-1", is_opt_in: false, zone_letters: "abc" },
    Region { name: "eu-west-2", is_opt_in: false, zone_letters: "abcd" },
    Region { name: "eu-west-3", is_opt_in: false, zone_letters: "abc" },
    Region { name: "il-central-1", is_opt_in: true, zone_letters: "abc" },
    Region { name: "me-central-1", is_opt_in: true, zone_letters: "abc" },
    Region { name: "me-south-1", is_opt_in: true, zone_letters: "abc" },
    Region { name: "mx-central-1", is_opt_in: true, zone_letters: "abc" },
    Region { name: "sa-east-1", is_opt_in: false, zone_letters: "abc" },
    Region { name: "us-east-1", is_opt_in: false, zone_letters: "abcdef" },
    Region { name: "us-east-2", is_opt_in: false, zone_letters: "abc" },
    Region { name: "us-gov-east-1", is_opt_in: false, zone_letters: "abc" },
    Region { name: "us-gov-west-1", is_opt_in: false, zone_letters: "abc" },
    Region { name: "us-west-1", is_opt_in: false, zone_letters: "ac" },
    Region { name: "us-west-2", is_opt_in: false, zone_letters: "abcd" },
];

/// The names of the zones that a new account has in a region. An unknown region has three zones.
#[must_use]
pub fn zones(region: &str) -> Vec<String> {
    let letters = REGIONS.iter().find(|known| known.name == region).map_or("abc", |known| known.zone_letters);
    letters.chars().map(|letter| format!("{region}{letter}")).collect()
}

/// AWS's id of a zone, such as `use1-az2` for us-east-1b; `None` unless the name is the region's name and a letter. AWS pairs letters and
/// numbers differently in each account. Here they are in the same order, except that Tokyo's zone c is az2, because new accounts lack az3.
#[must_use]
pub fn zone_id(region: &str, zone: &str) -> Option<String> {
    match zone {
        "ap-northeast-1b" => zone_id_by_letter(region, "ap-northeast-1c"),
        "ap-northeast-1c" => zone_id_by_letter(region, "ap-northeast-1b"),
        _ => zone_id_by_letter(region, zone),
    }
}

/// The id whose number is the position of the zone's letter in the alphabet. Log schemas before 7 have these ids.
#[must_use]
pub fn zone_id_by_letter(region: &str, zone: &str) -> Option<String> {
    let &[letter @ b'a'..=b'z'] = zone.strip_prefix(region)?.as_bytes() else { return None };
    let mut prefix = String::new();
    for (position, word) in region.split('-').enumerate() {
        match word {
            _ if position == 0 || word.bytes().all(|byte| byte.is_ascii_digit()) => prefix.push_str(word),
            "northeast" => prefix.push_str("ne"),
            "northwest" => prefix.push_str("nw"),
            "southeast" => prefix.push_str("se"),
            "southwest" => prefix.push_str("sw"),
            _ => prefix.extend(word.chars().next()),
        }
    }
    Some(format!("{prefix}-az{}", letter - b'a' + 1))
}
