//! The audit trail. Every controller records the writes of clients and automation as it applies them. Requests that never enter the log are recorded by
//! the controller that was asked. A thread of its own writes the files, so a slow disk delays no request.

pub(crate) mod files;

use std::borrow::Cow;
use std::collections::HashSet;
use std::path::Path;
use std::sync::{Arc, Condvar, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use aws_smithy_types::DateTime;
use aws_smithy_types::date_time::Format;
use drydock_proto::control::Origin;
use drydock_proto::state::AuditedEnvelope;
use drydock_state::{Applied, Outcome};
use files::Files;
use prost::Message as _;
use serde::{Deserialize, Serialize};

use crate::core::Core;
use crate::limits::{AUDIT_PAUSE, AUDIT_REFUSALS_MAX, AUDIT_WAITING_MAX};
use crate::requests::caller::Caller;

/// One line of a file, with CloudTrail's names.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Event<'a> {
    event_version: Cow<'a, str>,
    event_time: Cow<'a, str>,
    user_identity: Identity<'a>,
    event_source: Cow<'a, str>,
    event_name: Cow<'a, str>,
    aws_region: Cow<'a, str>,
    #[serde(rename = "sourceIPAddress")]
    source_ip_address: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error_code: Option<Cow<'a, str>>,
    resources: Vec<Resource<'a>>,
    /// Equal on all controllers for an entry of the log.
    #[serde(rename = "eventID")]
    event_id: Cow<'a, str>,
    recipient_account_id: Cow<'a, str>,
    additional_event_data: Details,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Identity<'a> {
    r#type: Cow<'a, str>,
    arn: Cow<'a, str>,
    user_name: Cow<'a, str>,
    #[serde(skip_serializing_if = "str::is_empty")]
    access_key_id: Cow<'a, str>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Resource<'a> {
    #[serde(rename = "ARN")]
    arn: Cow<'a, str>,
}

#[derive(Debug, Default, Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Details {
    time_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    log_index: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    duration_seconds: Option<u64>,
}

/// An event before it is formatted.
#[derive(Debug)]
struct Waiting {
    request: AuditedEnvelope,
    id: u128,
    error_code: Option<String>,
    details: Details,
}

impl Waiting {
    const fn second(&self) -> u64 {
        self.request.now_ms / 1_000
    }

    fn time(&self) -> String {
        DateTime::from_secs(self.second().cast_signed()).fmt(Format::DateTime).unwrap_or_default()
    }

    /// The event as it is written. `time` is the result of [`Self::time`].
    fn event<'a>(&'a self, time: &'a str) -> Event<'a> {
        static NO_ORIGIN: LazyLock<Origin> = LazyLock::new(Origin::default);
        let Self { request, id, error_code, details } = self;
        let origin = request.origin.as_ref().unwrap_or(&NO_ORIGIN);
        let (service, name) = origin.action.split_once(':').unwrap_or_default();
        let mut parts = request.caller.rsplit(':').next().unwrap_or_default().split('/');
        let (kind, user_name) = match [(); 4].map(|()| parts.next()) {
            [Some("root"), None, ..] => ("Root", "root"),
            [Some("user"), Some(name), None, _] => ("IAMUser", name),
            [Some("assumed-role"), Some(role), Some(_), None] => ("AssumedRole", role),
            _ => ("Unknown", &*request.caller),
        };
        let resources = origin.resource.split(' ').filter(|arn| !["", "*"].contains(arn));
        Event {
            event_version: "1.08".into(),
            event_time: time.into(),
            event_source: if service == "drydock" {
                service.into()
            } else {
                [service, ".amazonaws.com"].concat().into()
            },
            event_name: name.into(),
            resources: resources.map(|arn| Resource { arn: arn.into() }).collect(),
            user_identity: Identity {
                r#type: kind.into(),
                arn: Cow::from(&request.caller),
                user_name: user_name.into(),
                access_key_id: Cow::from(&origin.access_key_id),
            },
            aws_region: Cow::from(&request.region),
            source_ip_address: Cow::from(&origin.source_address),
            error_code: error_code.as_ref().map(Cow::from),
            event_id: drydock_model::ids::hyphenated(*id).into(),
            recipient_account_id: Cow::from(&request.account),
            additional_event_data: Details { time_ms: request.now_ms, ..*details },
        }
    }
}

#[derive(Debug, Default)]
struct Queue {
    events: Vec<Waiting>,
    dropped: u64,
    /// The minute of `refusals`.
    minute: u64,
    /// The refusals that were recorded in that minute.
    refusals: HashSet<Vec<u8>>,
    is_closed: bool,
}

/// One controller's trail.
#[derive(Debug)]
pub(crate) struct Audit {
    queue: Mutex<Queue>,
    has_events: Condvar,
    files: Mutex<Files>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Audit {
    /// Starts the thread, which runs until [`Self::close`].
    pub(crate) fn start(data_dir: &Path) -> Arc<Self> {
        let audit = Arc::new(Self {
            queue: Mutex::default(),
            has_events: Condvar::new(),
            files: Files::within(data_dir).into(),
        });
        let own = Arc::clone(&audit);
        std::thread::spawn(move || {
            let is_idle = |queue: &mut Queue| queue.events.is_empty() && !queue.is_closed;
            while own.has_events.wait_while(lock(&own.queue), is_idle).is_ok_and(|queue| !queue.is_closed) {
                own.flush();
                std::thread::sleep(AUDIT_PAUSE);
            }
        });
        audit
    }

    /// Writes the waiting events. Blocks.
    pub(crate) fn flush(&self) {
        let mut files = lock(&self.files);
        let mut queue = lock(&self.queue);
        let next = Vec::with_capacity(queue.events.len());
        let (events, dropped) = (std::mem::replace(&mut queue.events, next), std::mem::take(&mut queue.dropped));
        drop(queue);
        if dropped > 0 {
            tracing::warn!(dropped, "the audit trail lacks events, because too many arrived at once");
        }
        files.append(&events);
    }

    /// Writes the waiting events, and ends the thread. Blocks.
    pub(crate) fn close(&self) {
        self.flush();
        lock(&self.queue).is_closed = true;
        self.has_events.notify_one();
    }

    fn push(&self, event: Waiting) {
        let (mut queue, minute) = (lock(&self.queue), event.request.now_ms / 60_000);
        let is_refusal = event.details.log_index.is_none() && event.error_code.is_some();
        if is_refusal && std::mem::replace(&mut queue.minute, minute) != minute {
            queue.refusals.clear();
        }
        if queue.events.len() >= AUDIT_WAITING_MAX || (is_refusal && queue.refusals.len() >= AUDIT_REFUSALS_MAX) {
            queue.dropped += 1;
            return;
        }
        // A member without valid credentials asks again and again.
        if is_refusal && !queue.refusals.insert(AuditedEnvelope { now_ms: 0, ..event.request.clone() }.encode_to_vec())
        {
            return;
        }
        queue.events.push(event);
        if queue.events.len() == 1 {
            self.has_events.notify_one();
        }
    }

    /// Records an entry of the log, if a request of a client or of automation caused it.
    pub(crate) fn applied(&self, index: u64, payload: &[u8], applied: &Applied) {
        let error_code = match &applied.outcome {
            Outcome::Superseded | Outcome::Stale | Outcome::Rebind(_) => return,
            Outcome::Refused(error) => Some(error.name.as_str().to_owned()),
            _ => applied.refused_call.clone(),
        };
        if let Some(request) = AuditedEnvelope::decode(payload).ok().filter(|request| request.origin.is_some()) {
            let id = u128::from(request.now_ms) << 64 | u128::from(index);
            self.push(Waiting {
                request,
                id,
                error_code,
                details: Details { log_index: Some(index), ..Details::default() },
            });
        }
    }
}

impl Core {
    /// Records a request that doesn't enter the log.
    pub(crate) fn record(&self, caller: &Caller, error_code: Option<&str>) {
        self.audit.push(Waiting { error_code: error_code.map(str::to_owned), ..self.waiting(caller) });
    }

    /// Records the end of a command in a container.
    pub(crate) fn record_duration(&self, caller: &Caller, duration: Duration) {
        self.audit.push(Waiting {
            details: Details { duration_seconds: Some(duration.as_secs()), ..Details::default() },
            ..self.waiting(caller)
        });
    }

    fn waiting(&self, caller: &Caller) -> Waiting {
        let Caller { scope, principal, origin, .. } = caller.clone();
        let request = AuditedEnvelope {
            now_ms: self.clock.now_ms(),
            region: scope.region,
            account: scope.account,
            caller: principal,
            origin: Some(origin),
        };
        Waiting { request, id: self.seeds.next(), error_code: None, details: Details::default() }
    }
}
