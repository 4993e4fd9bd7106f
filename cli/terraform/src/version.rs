//! Compares versions with constraints such as a module's `required_version`.

fn numbers(version: &str) -> Option<Vec<u64>> {
    let release = version.trim().trim_start_matches('v').split(['-', '+']).next()?;
    release.split('.').map(|number| number.parse().ok()).collect()
}

fn padded(numbers: &[u64]) -> [u64; 3] {
    [0, 1, 2].map(|index| numbers.get(index).copied().unwrap_or(0))
}

/// A constraint that can't be read excludes nothing, so that Terraform reports it.
pub(crate) fn excludes(constraints: &str, version: &str) -> bool {
    let Some(installed) = numbers(version).map(|numbers| padded(&numbers)) else { return false };
    constraints.split(',').map(str::trim).any(|constraint| {
        let bound = constraint.trim_start_matches(['<', '>', '=', '!', '~']);
        let Some(written) = numbers(bound) else { return false };
        let order = installed.cmp(&padded(&written));
        match &constraint[..constraint.len() - bound.len()] {
            "" | "=" => order.is_ne(),
            "!=" => order.is_eq(),
            ">" => order.is_le(),
            ">=" => order.is_lt(),
            "<" => order.is_ge(),
            "<=" => order.is_gt(),
            "~>" => order.is_lt() || !installed.starts_with(&written[..written.len() - 1]),
            _ => false,
        }
    })
}

/// Whether the constraints admit only versions before a major version.
pub(crate) fn stays_below(constraints: &str, major: u64) -> bool {
    let first = format!("{major}.0.0");
    constraints.split(',').any(|constraint| {
        let bound = numbers(constraint.trim().trim_start_matches(['<', '>', '=', '!', '~']));
        let is_early = bound.is_some_and(|bound| padded(&bound) <= [major, 0, 0]);
        is_early && !constraint.contains('!') && !constraint.trim().starts_with('>') && excludes(constraint, &first)
    })
}
