//! Our side of a data channel, that of Session Manager's agent: messages are numbered, acknowledged one by one, and sent again
//! until they are. Sans-IO: whoever calls has the socket, the clock and the randomness.

use std::collections::VecDeque;

use drydock_model::ids::hyphenated;
use serde::Deserialize;
use serde_json::json;

use super::message::{ACKNOWLEDGE, CLOSED, INPUT, Message, OUTPUT, payload};

/// Messages that wait to be acknowledged. Then the command waits.
const WINDOW_MAX: usize = 32;
/// A message that isn't acknowledged is sent again after this: a client that isn't ready for one forgets it.
const RESEND_MS: u64 = 500;
/// The client's flag with which it ends a session.
const TERMINATE: [u8; 4] = 2_u32.to_be_bytes();
/// Our flag for a forwarded connection that has failed.
const CONNECTION_FAILED: [u8; 4] = 3_u32.to_be_bytes();
/// The plugin forwards several connections at once only for an agent with at least this version.
const MULTIPLEXING_VERSION: &str = "3.1.0.0";

/// What the client does with a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SessionType {
    /// It runs a command.
    Terminal,
    /// The client listens on `local_port`, or on any port if that is 0.
    Port {
        /// The container's port.
        port: u16,
        /// The client's port.
        local_port: u16,
    },
}

/// What is new with each message.
#[derive(Debug, Clone, Copy)]
pub struct Stamp {
    /// The time.
    pub now_ms: u64,
    /// A random number.
    pub id: u128,
}

/// What the client says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClientMessage {
    /// It has shaken hands.
    Ready,
    /// Keys.
    Input(Vec<u8>),
    /// Its terminal's.
    Size {
        /// Its height.
        rows: u32,
        /// Its width.
        columns: u32,
    },
    /// It is done.
    End,
    /// Nothing that matters here.
    Nothing,
}

/// The numbering of one session's messages.
#[derive(Debug, Default)]
pub struct Channel {
    sent: u64,
    heard: u64,
    /// Not acknowledged yet: number, when it was last sent, the message.
    waiting: VecDeque<(u64, u64, Vec<u8>)>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Acknowledged {
    acknowledged_message_sequence_number: u64,
}

#[derive(Deserialize)]
struct Size {
    cols: u32,
    rows: u32,
}

impl Channel {
    /// The first message: what the client shall do.
    pub fn begin(&mut self, session_type: SessionType, stamp: Stamp) -> Vec<u8> {
        let (version, name, properties) = match session_type {
            SessionType::Terminal => (env!("CARGO_PKG_VERSION"), "InteractiveCommands", json!({})),
            SessionType::Port { port, local_port } => {
                let mut properties = json!({ "type": "LocalPortForwarding", "portNumber": port.to_string() });
                properties["localPortNumber"] = local_port.to_string().into();
                (MULTIPLEXING_VERSION, "Port", properties)
            }
        };
        let parameters = json!({ "SessionType": name, "Properties": properties });
        let action = json!({ "ActionType": "SessionType", "ActionParameters": parameters });
        let request = json!({ "AgentVersion": version, "RequestedClientActions": [action] });
        self.say(payload::HANDSHAKE_REQUEST, request.to_string().into_bytes(), stamp)
    }

    /// Lets the client begin.
    pub fn complete(&mut self, stamp: Stamp) -> Vec<u8> {
        let done = json!({ "HandshakeTimeToComplete": 0, "CustomerMessage": "" });
        self.say(payload::HANDSHAKE_COMPLETE, done.to_string().into_bytes(), stamp)
    }

    /// Whether the client can be sent more.
    pub fn has_room(&self) -> bool {
        self.waiting.len() < WINDOW_MAX
    }

    /// Whether it has taken all.
    pub fn is_settled(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Output of the terminal.
    pub fn output(&mut self, bytes: Vec<u8>, stamp: Stamp) -> Vec<u8> {
        self.say(payload::BYTES, bytes, stamp)
    }

    /// Makes the client report that a destination couldn't be reached.
    pub fn connection_failed(&mut self, stamp: Stamp) -> Vec<u8> {
        self.say(payload::FLAG, CONNECTION_FAILED.to_vec(), stamp)
    }

    /// The last message. With a text the client shows that.
    pub fn close(session: &str, text: &str, stamp: Stamp) -> Vec<u8> {
        let closed = json!({
            "MessageId": hyphenated(stamp.id), "CreatedDate": stamp.now_ms.to_string(), "DestinationId": session,
            "SessionId": session, "MessageType": CLOSED, "SchemaVersion": 1, "Output": text
        });
        message(CLOSED, 0, 0, closed.to_string().into_bytes(), stamp).encode()
    }

    fn say(&mut self, payload_type: u32, payload: Vec<u8>, stamp: Stamp) -> Vec<u8> {
        let bytes = message(OUTPUT, self.sent, payload_type, payload, stamp).encode();
        self.waiting.push_back((self.sent, stamp.now_ms, bytes.clone()));
        self.sent += 1;
        bytes
    }

    /// What is to be sent again by now.
    pub fn again(&mut self, now_ms: u64) -> Vec<Vec<u8>> {
        let due = self.waiting.iter_mut().filter(|(_, at, _)| *at + RESEND_MS <= now_ms);
        due.map(|(_, at, bytes)| {
            *at = now_ms;
            bytes.clone()
        })
        .collect()
    }

    /// Takes what came; gives what it says and how it is acknowledged. What isn't a message says nothing. Without `room` keys
    /// aren't taken: they come again.
    pub fn hear(&mut self, bytes: &[u8], room: bool, stamp: Stamp) -> (ClientMessage, Option<Vec<u8>>) {
        let Some(heard) = Message::decode(bytes) else { return (ClientMessage::Nothing, None) };
        if heard.kind == ACKNOWLEDGE {
            if let Ok(taken) = serde_json::from_slice::<Acknowledged>(&heard.payload) {
                self.waiting.retain(|(number, ..)| *number != taken.acknowledged_message_sequence_number);
            }
            return (ClientMessage::Nothing, None);
        }
        // One that comes too early comes again.
        let is_new = heard.sequence == self.heard;
        if heard.kind != INPUT
            || heard.sequence > self.heard
            || (is_new && !room && heard.payload_type == payload::BYTES)
        {
            return (ClientMessage::Nothing, None);
        }
        let acknowledgement = json!({
            "AcknowledgedMessageType": heard.kind, "AcknowledgedMessageId": hyphenated(heard.id),
            "AcknowledgedMessageSequenceNumber": heard.sequence, "IsSequentialMessage": true
        });
        let payload = acknowledgement.to_string().into_bytes();
        let acknowledgement = Some(message(ACKNOWLEDGE, 0, 0, payload, stamp).encode());
        if !is_new {
            return (ClientMessage::Nothing, acknowledgement);
        }
        self.heard += 1;
        (said(heard), acknowledgement)
    }
}

fn said(message: Message) -> ClientMessage {
    match message.payload_type {
        payload::BYTES => ClientMessage::Input(message.payload),
        payload::SIZE => serde_json::from_slice(&message.payload)
            .map_or(ClientMessage::Nothing, |Size { cols, rows }| ClientMessage::Size { rows, columns: cols }),
        payload::HANDSHAKE_RESPONSE => ClientMessage::Ready,
        payload::FLAG if message.payload == TERMINATE => ClientMessage::End,
        _ => ClientMessage::Nothing,
    }
}

fn message(kind: &str, sequence: u64, payload_type: u32, payload: Vec<u8>, stamp: Stamp) -> Message {
    Message { kind: kind.to_owned(), created_ms: stamp.now_ms, sequence, id: stamp.id, payload_type, payload }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::{ACKNOWLEDGE, Channel, ClientMessage, INPUT, Message, RESEND_MS, Stamp, WINDOW_MAX, message, payload};
    use serde_json::json;

    const NOW: Stamp = Stamp { now_ms: 1_000, id: 5 };

    fn input(sequence: u64, payload_type: u32, bytes: &[u8]) -> Vec<u8> {
        message(INPUT, sequence, payload_type, bytes.to_vec(), NOW).encode()
    }

    #[test]
    fn input_counts_once_and_in_order() {
        let mut channel = Channel::default();
        let mut heard = |sequence, kind, bytes: &[u8], room| {
            let (heard, acknowledgement) = channel.hear(&input(sequence, kind, bytes), room, NOW);
            (heard, acknowledgement.is_some())
        };
        assert_eq!(heard(0, payload::HANDSHAKE_RESPONSE, b"{}", true), (ClientMessage::Ready, true));
        assert_eq!(heard(2, payload::BYTES, b"b", true), (ClientMessage::Nothing, false));
        // What there is no room for comes again, and what has come needs none.
        assert_eq!(heard(1, payload::BYTES, b"a", false), (ClientMessage::Nothing, false));
        assert_eq!(heard(1, payload::BYTES, b"a", true), (ClientMessage::Input(b"a".to_vec()), true));
        assert_eq!(heard(1, payload::BYTES, b"a", false), (ClientMessage::Nothing, true));
        let size = ClientMessage::Size { rows: 30, columns: 90 };
        assert_eq!(heard(2, payload::SIZE, br#"{"cols":90,"rows":30}"#, false), (size, true));
        assert_eq!(heard(3, payload::FLAG, &[0, 0, 0, 2], false), (ClientMessage::End, true));
    }

    #[test]
    fn output_is_sent_until_it_is_acknowledged() {
        let mut channel = Channel::default();
        let first = channel.begin(super::SessionType::Terminal, NOW);
        for _ in 1..WINDOW_MAX {
            assert!(channel.has_room());
            channel.output(b"x".to_vec(), NOW);
        }
        assert!(!channel.has_room());
        assert!(channel.again(NOW.now_ms + RESEND_MS - 1).is_empty());
        assert_eq!(channel.again(NOW.now_ms + RESEND_MS)[0], first);
        assert!(channel.again(NOW.now_ms + RESEND_MS).is_empty());
        for number in 0..u64::try_from(WINDOW_MAX).unwrap() {
            let taken = json!({ "AcknowledgedMessageSequenceNumber": number }).to_string();
            channel.hear(&message(ACKNOWLEDGE, 0, 0, taken.into_bytes(), NOW).encode(), true, NOW);
        }
        assert!(channel.is_settled());
        assert_eq!(Message::decode(&channel.output(b"y".to_vec(), NOW)).unwrap().sequence, 32);
    }
}
