//! The parts of a scenario that describe Application Auto Scaling.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::Scenario;

/// A service's scalable target. The requests need no fields that name the service.
#[derive(Debug, Clone, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Scaling {
    /// MinCapacity.
    pub min: u32,
    /// MaxCapacity.
    pub max: u32,
    /// SuspendedState.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub suspended: Map<String, Value>,
    /// Requests of PutScalingPolicy.
    #[serde(default)]
    pub policies: Vec<Map<String, Value>>,
    /// Requests of PutScheduledAction.
    #[serde(default)]
    pub scheduled_actions: Vec<Map<String, Value>>,
}

/// Milliseconds since Monday, 00:00. It is written as `Fri 17:30`.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(try_from = "String")]
pub struct WeekTime(pub u64);

impl TryFrom<String> for WeekTime {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let parse = || {
            let (day, time) = text.split_once(' ')?;
            let (day, _) =
                (0_u64..).zip(["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"]).find(|(_, name)| *name == day)?;
            let (hour, minute) = time.split_once(':')?;
            let (hour, minute): (u64, u64) = (hour.parse().ok()?, minute.parse().ok()?);
            (hour < 24 && minute < 60).then(|| Self(((day * 24 + hour) * 60 + minute) * 60_000))
        };
        parse().ok_or("write a day and a time in UTC, such as `Fri 17:30`")
    }
}

impl Scenario {
    /// Whether any service has a scalable target or an alarm.
    #[must_use]
    pub fn is_monitored(&self) -> bool {
        self.services.iter().any(|service| service.scaling.is_some() || !service.alarms.is_empty())
    }
}
