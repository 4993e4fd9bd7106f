//! From the bytes of a DNS query to the bytes of its response.

use drydock_model::aws_hosts;
use hickory_proto::op::{Edns, Header, Message, MessageType, Metadata, OpCode, Query, ResponseCode};
use hickory_proto::rr::{DNSClass, Name};
use hickory_proto::serialize::binary::BinDecodable as _;

use crate::{Client, Directory, Ending, Resolution};

/// Bytes of a query. A longer one gets FORMERR.
pub const QUERY_BYTES_MAX: usize = 1_232;
/// Bytes of a response over UDP, even if the client accepts more. A longer response is truncated, and the client asks again by TCP.
const UDP_BYTES_MAX: u16 = 1_232;
/// Additional records of a query: EDNS and a signature.
const ADDITIONALS_MAX: u16 = 2;

/// How a query arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transport {
    /// In a datagram.
    Udp,
    /// Over a connection.
    Tcp,
}

/// What to do about a query.
#[derive(Debug)]
pub enum Reply {
    /// Nothing: the bytes are no query.
    Ignore,
    /// Send this response.
    Send(Vec<u8>),
    /// Ask another resolver.
    Forward(Box<Forward>),
}

/// A query that another resolver must answer, or complete.
#[derive(Debug)]
pub struct Forward {
    /// The query for the other resolver. It has the id of the client's query.
    pub query: Vec<u8>,
    /// The name in that query.
    name: Name,
    /// The response so far, which has answers if CNAME records led to the outside.
    response: Message,
    limit: usize,
}

impl Forward {
    /// The host of AWS that the other resolver would be asked for. That includes such a host with a search domain, because a wildcard
    /// record could answer for it.
    #[must_use]
    pub fn aws_host(&self, search_domains: &[String]) -> Option<String> {
        let name = self.name.to_ascii().to_ascii_lowercase();
        let name = name.trim_end_matches('.');
        let stems = search_domains.iter().filter_map(|domain| name.strip_suffix(domain.as_str())?.strip_suffix('.'));
        stems.chain([name]).find(|host| aws_hosts::is_aws(host)).map(str::to_owned)
    }

    /// The response that the name doesn't exist. After any other error, the client would ask its next name server. The response has no
    /// SOA record, so clients don't remember it.
    #[must_use]
    pub fn deny(mut self) -> Vec<u8> {
        self.response.metadata.response_code = ResponseCode::NXDomain;
        encode(self.response, self.limit)
    }

    /// The response to the client, given the other resolver's response. Without one, the client gets SERVFAIL.
    #[must_use]
    pub fn complete(mut self, upstream: Option<Vec<u8>>) -> Vec<u8> {
        let upstream = match upstream {
            Some(bytes) if self.response.answers.is_empty() => return bytes,
            other => other.and_then(|bytes| Message::from_vec(&bytes).ok()),
        };
        match upstream {
            Some(upstream) => {
                self.response.metadata.response_code = upstream.metadata.response_code;
                self.response.metadata.truncation = upstream.metadata.truncation;
                self.response.answers.extend(upstream.answers);
                self.response.authorities = upstream.authorities;
            }
            None => self.response.metadata.response_code = ResponseCode::ServFail,
        }
        encode(self.response, self.limit)
    }
}

/// Encodes a response, without its records if they exceed the limit.
fn encode(mut response: Message, limit: usize) -> Vec<u8> {
    response.to_vec().ok().filter(|bytes| bytes.len() <= limit).unwrap_or_else(|| {
        response.answers.clear();
        response.authorities.clear();
        response.metadata.truncation = true;
        response.to_vec().unwrap_or_default()
    })
}

/// The query, or the code by which it is refused. The counts are checked first, because the parser reserves memory for them.
fn parse(header: &Header, bytes: &[u8]) -> Result<Message, ResponseCode> {
    if header.metadata.op_code != OpCode::Query {
        return Err(ResponseCode::NotImp);
    }
    let counts = header.counts;
    let is_plain =
        (counts.queries, counts.answers, counts.authorities) == (1, 0, 0) && counts.additionals <= ADDITIONALS_MAX;
    let parsed = (is_plain && bytes.len() <= QUERY_BYTES_MAX).then(|| Message::from_vec(bytes).ok());
    parsed.flatten().ok_or(ResponseCode::FormErr)
}

impl Directory {
    /// Answers the bytes that a client sent. The seed is that of [`Self::resolve`].
    #[must_use]
    pub fn reply(&self, client: &Client, bytes: &[u8], transport: Transport, seed: usize) -> Reply {
        let resolve = |question: &Query| self.resolve(client, &question.name, question.query_type, seed);
        reply(bytes, transport, &resolve)
    }
}

/// Leaves every valid query to another resolver.
#[must_use]
pub fn pass_on(bytes: &[u8], transport: Transport) -> Reply {
    reply(bytes, transport, &elsewhere)
}

fn elsewhere(question: &Query) -> Resolution {
    Resolution { records: Vec::new(), ending: Ending::Elsewhere(question.name.clone()) }
}

fn reply(bytes: &[u8], transport: Transport, resolve: &dyn Fn(&Query) -> Resolution) -> Reply {
    let header = Header::from_bytes(bytes).ok().filter(|header| header.metadata.message_type == MessageType::Query);
    let Some(header) = header else { return Reply::Ignore };
    let mut response = Message::response(header.metadata.id, header.metadata.op_code);
    response.metadata = Metadata::response_from_request(&header.metadata);
    response.metadata.recursion_available = true;
    let mut query = match parse(&header, bytes) {
        Ok(query) => query,
        Err(code) => {
            response.metadata.response_code = code;
            return Reply::Send(encode(response, usize::MAX));
        }
    };
    let limit =
        usize::from(if transport == Transport::Udp { query.max_payload().min(UDP_BYTES_MAX) } else { u16::MAX });
    if query.edns.is_some() {
        let mut edns = Edns::new();
        edns.set_max_payload(UDP_BYTES_MAX);
        response.set_edns(edns);
    }
    response.queries = std::mem::take(&mut query.queries);
    let forward = |query, name, response| Reply::Forward(Box::new(Forward { query, name, response, limit }));
    let Some(question) = response.queries.first() else { return Reply::Ignore };
    let resolution = if question.query_class == DNSClass::IN { resolve(question) } else { elsewhere(question) };
    let kind = question.query_type;
    response.answers = resolution.records;
    let (code, soa) = match resolution.ending {
        Ending::Found => (ResponseCode::NoError, None),
        Ending::NoRecords(soa) => (ResponseCode::NoError, soa),
        Ending::NoName(soa) => (ResponseCode::NXDomain, soa),
        Ending::Broken => (ResponseCode::ServFail, None),
        Ending::Elsewhere(name) if response.answers.is_empty() => return forward(bytes.to_vec(), name, response),
        Ending::Elsewhere(name) => {
            query.queries = vec![Query::query(name.clone(), kind)];
            return forward(query.to_vec().unwrap_or_default(), name, response);
        }
    };
    (response.metadata.response_code, response.metadata.authoritative) = (code, true);
    response.authorities.extend(soa.map(|soa| *soa));
    Reply::Send(encode(response, limit))
}
