//! Events as lines of JSON, with CloudTrail's names. Every controller writes one for each client's write, so they go straight into one
//! buffer, and the constant parts are never scanned for characters to escape.

use aws_smithy_types::DateTime;
use aws_smithy_types::date_time::Format;
use drydock_model::ids::hyphenated;
use drydock_proto::control::Origin;
use drydock_proto::state::AuditedEnvelope;

/// The capacity that an empty buffer keeps, so that a steady load causes no page faults.
const KEPT_BYTES_MAX: usize = 1 << 20;

/// The facts of an event beside its request.
#[derive(Debug, Default, Clone, Copy)]
pub struct Facts<'a> {
    /// Equal on all controllers for an entry of the log.
    pub id: u128,
    /// The exception, if the request was refused.
    pub error_code: Option<&'a str>,
    /// Its entry, if it has entered the log.
    pub log_index: Option<u64>,
    /// How long a command in a container has run.
    pub duration_seconds: Option<u64>,
}

/// Lines that wait for the disk.
#[derive(Debug, Default)]
pub(super) struct Lines {
    bytes: Vec<u8>,
    /// The log index of each line.
    log_indices: Vec<Option<u64>>,
    /// The second of the last event, and its text.
    time: Option<(u64, String)>,
}

/// CloudTrail's type and user name for a principal.
fn identity(principal: &str) -> (&'static str, &str) {
    let path = principal.rsplit_once(':').map_or(principal, |(_, path)| path);
    let mut parts = path.split('/');
    match [(); 4].map(|()| parts.next()) {
        [Some("root"), None, ..] => ("Root", "root"),
        [Some("user"), Some(name), None, _] => ("IAMUser", name),
        [Some("assumed-role"), Some(role), Some(_), None] => ("AssumedRole", role),
        _ => ("Unknown", principal),
    }
}

impl Lines {
    pub(super) fn count(&self) -> usize {
        self.log_indices.len()
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub(super) fn clear(&mut self) {
        self.bytes.clear();
        self.bytes.shrink_to(KEPT_BYTES_MAX);
        self.log_indices.clear();
    }

    /// Removes the lines of the log's entries up to this one.
    pub(super) fn remove_entries_through(&mut self, last_index: u64) {
        let is_kept = |index: &Option<u64>| index.is_none_or(|index| index > last_index);
        if self.log_indices.iter().all(is_kept) {
            return;
        }
        let lines = self.bytes.split_inclusive(|byte| *byte == b'\n').zip(&self.log_indices);
        self.bytes = lines.filter(|(_, index)| is_kept(index)).flat_map(|(line, _)| line).copied().collect();
        self.log_indices.retain(is_kept);
    }

    pub(super) fn push(&mut self, request: &AuditedEnvelope, facts: Facts<'_>) {
        let no_origin = Origin::default();
        let origin = request.origin.as_ref().unwrap_or(&no_origin);
        let (service, operation) = origin.action.split_once(':').unwrap_or_default();
        let (kind, user_name) = identity(&request.caller);
        self.time(r#"{"eventVersion":"1.08","eventTime":"#, request.now_ms / 1_000);
        self.text(r#","userIdentity":{"type":"#, kind);
        self.text(r#","arn":"#, &request.caller);
        self.text(r#","userName":"#, user_name);
        if !origin.access_key_id.is_empty() {
            self.text(r#","accessKeyId":"#, &origin.access_key_id);
        }
        let domain = if service == "drydock" { "" } else { ".amazonaws.com" };
        self.text(r#"},"eventSource":"#, &[service, domain].concat());
        self.text(r#","eventName":"#, operation);
        self.text(r#","awsRegion":"#, &request.region);
        self.text(r#","sourceIPAddress":"#, &origin.source_address);
        if let Some(code) = facts.error_code {
            self.text(r#","errorCode":"#, code);
        }
        self.raw(r#","resources":["#);
        for (position, arn) in origin.resource.split(' ').filter(|arn| !matches!(*arn, "" | "*")).enumerate() {
            self.text(if position == 0 { r#"{"ARN":"# } else { r#",{"ARN":"# }, arn);
            self.raw("}");
        }
        self.text(r#"],"eventID":"#, &hyphenated(facts.id));
        self.text(r#","recipientAccountId":"#, &request.account);
        self.number(r#","additionalEventData":{"timeMs":"#, request.now_ms);
        if let Some(index) = facts.log_index {
            self.number(r#","logIndex":"#, index);
        }
        if let Some(seconds) = facts.duration_seconds {
            self.number(r#","durationSeconds":"#, seconds);
        }
        self.raw("}}\n");
        self.log_indices.push(facts.log_index);
    }

    fn raw(&mut self, json: &str) {
        self.bytes.extend_from_slice(json.as_bytes());
    }

    fn text(&mut self, prefix: &str, text: &str) {
        self.raw(prefix);
        // Without an early exit, the compiler can check many bytes at a time.
        let needs_escapes =
            text.bytes().fold(false, |found, byte| found | (byte < b' ') | (byte == b'"') | (byte == b'\\'));
        if needs_escapes {
            self.raw(&serde_json::Value::from(text).to_string());
        } else {
            self.bytes.push(b'"');
            self.raw(text);
            self.bytes.push(b'"');
        }
    }

    fn number(&mut self, prefix: &str, number: u64) {
        self.raw(prefix);
        // Writing a number into memory can't fail.
        drop(serde_json::to_writer(&mut self.bytes, &number));
    }

    fn time(&mut self, prefix: &str, second: u64) {
        let text = match self.time.take() {
            Some((last_second, text)) if last_second == second => text,
            // A year after 9999 has no text, but the event still has `timeMs`.
            _ => DateTime::from_secs(second.cast_signed()).fmt(Format::DateTime).unwrap_or_default(),
        };
        self.text(prefix, &text);
        self.time = Some((second, text));
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use serde_json::{Value, json};

    use super::*;

    fn parsed(lines: &Lines) -> Vec<Value> {
        std::str::from_utf8(lines.bytes()).unwrap().lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    #[test]
    fn a_line_has_cloudtrails_fields_and_a_users_text_stays_text() {
        let origin = Origin {
            action: "ecs:StopTask".into(),
            resource: "a\"b * c\\d e\nf é\u{1f}".into(),
            source_address: "10.0.0.1".into(),
            access_key_id: "AKIA1".into(),
        };
        let request = AuditedEnvelope {
            now_ms: 61_500,
            region: "eu-west-1".into(),
            account: "12".into(),
            caller: "arn:aws:iam::12:user/ann".into(),
            origin: Some(origin),
        };
        let mut lines = Lines::default();
        lines.push(
            &request,
            Facts { id: 10, error_code: Some("Denied"), log_index: Some(7), duration_seconds: Some(3) },
        );
        let expected = json!({
            "eventVersion": "1.08",
            "eventTime": "1970-01-01T00:01:01Z",
            "userIdentity": { "type": "IAMUser", "arn": request.caller, "userName": "ann", "accessKeyId": "AKIA1" },
            "eventSource": "ecs.amazonaws.com",
            "eventName": "StopTask",
            "awsRegion": "eu-west-1",
            "sourceIPAddress": "10.0.0.1",
            "errorCode": "Denied",
            "resources": [{ "ARN": "a\"b" }, { "ARN": "c\\d" }, { "ARN": "e\nf" }, { "ARN": "é\u{1f}" }],
            "eventID": "00000000-0000-0000-0000-00000000000a",
            "recipientAccountId": "12",
            "additionalEventData": { "timeMs": 61_500, "logIndex": 7, "durationSeconds": 3 },
        });
        assert_eq!(parsed(&lines), [expected]);
    }

    #[test]
    fn a_replay_removes_only_the_lines_of_its_entries() {
        let mut lines = Lines::default();
        for (now_ms, log_index) in [(0, Some(4)), (999, None), (999, Some(5)), (1_000, Some(6))] {
            lines.push(&AuditedEnvelope { now_ms, ..Default::default() }, Facts { log_index, ..Facts::default() });
        }
        lines.remove_entries_through(5);
        let times: Vec<Value> = parsed(&lines).iter().map(|event| event["eventTime"].clone()).collect();
        assert_eq!(times, ["1970-01-01T00:00:00Z", "1970-01-01T00:00:01Z"]);
        assert_eq!(lines.count(), 2);
    }
}
