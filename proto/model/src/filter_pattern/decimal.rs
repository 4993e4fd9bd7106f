//! Numbers of JSON compared exactly, without floats.

/// Digits after the point that count.
const FRACTION: i32 = 12;

/// A number in units of 10⁻¹²; `None` where the text is none, or one beyond what fits.
pub(super) fn decimal(text: &str) -> Option<i128> {
    let (mantissa, exponent) = match text.split_once(['e', 'E']) {
        Some((mantissa, exponent)) => (mantissa, exponent.parse::<i32>().ok()?),
        None => (text, 0),
    };
    let (negative, digits) = match mantissa.strip_prefix('-') {
        Some(digits) => (true, digits),
        None => (false, mantissa.strip_prefix('+').unwrap_or(mantissa)),
    };
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let all = format!("{whole}{fraction}");
    if all.is_empty() || !all.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let number: i128 = all.parse().ok()?;
    let shift = exponent.checked_add(FRACTION)?.checked_sub(i32::try_from(fraction.len()).ok()?)?;
    let power = 10_i128.checked_pow(shift.unsigned_abs());
    let scaled = match shift {
        0.. => number.checked_mul(power?)?,
        _ => power.map_or(0, |power| number / power),
    };
    Some(if negative { -scaled } else { scaled })
}
