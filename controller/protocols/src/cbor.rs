//! CBOR, as Smithy's RPC v2 has it: times are tagged numbers of seconds, bytes are bytes. The structure of a request needs no
//! table; that of an answer does, for a document has both as plain numbers and texts.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ciborium_ll::{Decoder, Encoder, Header, simple};
use serde_json::{Map, Number, Value};

use crate::limits::{CBOR_DEPTH_MAX, CBOR_VALUES_MAX};
use crate::model::{Model, Type};
use crate::{Malformed, Protocol, Unwritable};

/// The tag of seconds since 1970.
const EPOCH: u64 = 1;
/// Bytes of texts that are taken at once.
const PART: usize = 4 * 1024;

fn malformed(message: impl Into<String>) -> Malformed {
    Malformed { exception: "SerializationException", message: message.into() }
}

/// The document of a body.
pub(crate) fn read(body: &[u8], protocol: Protocol) -> Result<Value, Malformed> {
    if body.is_empty() {
        return Ok(Value::Object(Map::new()));
    }
    let mut reader = Reader { decoder: Decoder::from(body), count: 0, protocol };
    let header = reader.next()?;
    let document = reader.value(header, 0)?;
    if reader.decoder.offset() < body.len() {
        return Err(malformed("The CBOR document has trailing data."));
    }
    if document.is_object() { Ok(document) } else { Err(malformed("The CBOR document isn't a structure.")) }
}

struct Reader<'a> {
    decoder: Decoder<&'a [u8]>,
    count: usize,
    protocol: Protocol,
}

impl Reader<'_> {
    fn next(&mut self) -> Result<Header, Malformed> {
        self.count += 1;
        if self.count > CBOR_VALUES_MAX {
            return Err(malformed(format!("The CBOR document has more than {CBOR_VALUES_MAX} values.")));
        }
        self.decoder.pull().map_err(|_| malformed("The body isn't CBOR, or is truncated."))
    }

    /// The next item of a list or a map; `None` at its end.
    fn item(&mut self, left: &mut Option<usize>) -> Result<Option<Header>, Malformed> {
        match left {
            Some(0) => return Ok(None),
            Some(left) => *left -= 1,
            None => {}
        }
        let header = self.next()?;
        Ok(Some(header).filter(|header| left.is_some() || *header != Header::Break))
    }

    fn value(&mut self, header: Header, depth: usize) -> Result<Value, Malformed> {
        if depth > CBOR_DEPTH_MAX {
            return Err(malformed(format!("The CBOR document is more than {CBOR_DEPTH_MAX} deep.")));
        }
        let number = |number: Option<Number>| number.map(Value::Number);
        let out_of_range = || malformed("A number is out of range.");
        Ok(match header {
            Header::Positive(value) => Value::from(value),
            Header::Negative(value) => {
                Value::from(i64::try_from(value).map(|value| -1 - value).map_err(|_| out_of_range())?)
            }
            Header::Float(value) => number(Number::from_f64(value)).ok_or_else(out_of_range)?,
            Header::Simple(simple::TRUE) => Value::Bool(true),
            Header::Simple(simple::FALSE) => Value::Bool(false),
            Header::Simple(simple::NULL | simple::UNDEFINED) => Value::Null,
            Header::Tag(EPOCH) => {
                let header = self.next()?;
                let time = self.value(header, depth + 1)?;
                let seconds = match self.protocol {
                    Protocol::Cbor11 => time.as_f64().map(|millis| Value::from(millis / 1_000.0)),
                    _ => Some(time).filter(Value::is_number),
                };
                seconds.ok_or_else(|| malformed("A time isn't a number of seconds."))?
            }
            Header::Text(length) => Value::String(self.text(length)?),
            Header::Bytes(length) => Value::String(STANDARD.encode(self.bytes(length)?)),
            Header::Array(mut left) => {
                let mut list = Vec::new();
                while let Some(header) = self.item(&mut left)? {
                    list.push(self.value(header, depth + 1)?);
                }
                Value::Array(list)
            }
            Header::Map(mut left) => {
                let mut map = Map::new();
                while let Some(header) = self.item(&mut left)? {
                    let Header::Text(length) = header else { return Err(malformed("A field name isn't a string.")) };
                    let name = self.text(length)?;
                    let header = self.next()?;
                    let value = self.value(header, depth + 1)?;
                    if map.contains_key(&name) {
                        return Err(malformed(format!("The field {name} appears twice.")));
                    }
                    map.insert(name, value);
                }
                Value::Object(map)
            }
            Header::Tag(_) | Header::Simple(_) | Header::Break => {
                return Err(malformed("The body has CBOR that AWS doesn't use."));
            }
        })
    }

    fn text(&mut self, length: Option<usize>) -> Result<String, Malformed> {
        let (mut whole, mut part) = (String::new(), [0; PART]);
        let broken = |_| malformed("A string is truncated or isn't UTF-8.");
        let mut segments = self.decoder.text(length);
        while let Some(mut segment) = segments.pull().map_err(broken)? {
            while let Some(read) = segment.pull(&mut part).map_err(broken)? {
                whole.push_str(read);
            }
        }
        Ok(whole)
    }

    fn bytes(&mut self, length: Option<usize>) -> Result<Vec<u8>, Malformed> {
        let (mut whole, mut part) = (Vec::new(), [0; PART]);
        let broken = |_| malformed("A byte string is truncated.");
        let mut segments = self.decoder.bytes(length);
        while let Some(mut segment) = segments.pull().map_err(broken)? {
            while let Some(read) = segment.pull(&mut part).map_err(broken)? {
                whole.extend_from_slice(read);
            }
        }
        Ok(whole)
    }
}

/// A document that is a structure of the model.
pub(crate) fn write(
    model: &Model<'_>,
    structure: &str,
    document: &Value,
    protocol: Protocol,
) -> Result<Vec<u8>, Unwritable> {
    let mut out = Vec::new();
    Writer { model, protocol, out: Encoder::from(&mut out) }.value(&Type::Structure(structure), document)?;
    Ok(out)
}

/// What a request is refused with.
pub(crate) fn refusal(exception: &str, message: &str) -> Vec<u8> {
    let mut out = Vec::new();
    let mut encoder = Encoder::from(&mut out);
    // A vector takes everything.
    let _ = encoder.push(Header::Map(Some(2)));
    for text in ["__type", exception, "message", message] {
        let _ = encoder.text(text, None);
    }
    out
}

struct Writer<'a> {
    model: &'a Model<'a>,
    protocol: Protocol,
    out: Encoder<&'a mut Vec<u8>>,
}

impl Writer<'_> {
    fn push(&mut self, header: Header) -> Result<(), Unwritable> {
        self.out.push(header).map_err(|error| Unwritable(error.to_string()))
    }

    fn text(&mut self, text: &str) -> Result<(), Unwritable> {
        self.out.text(text, None).map_err(|error| Unwritable(error.to_string()))
    }

    fn value(&mut self, of: &Type<'_>, value: &Value) -> Result<(), Unwritable> {
        match (of, value) {
            (Type::Structure(name), Value::Object(document)) => {
                let model = self.model;
                let given = |name: &str| document.get(name).filter(|value| !value.is_null());
                let members = model.members(name).iter().filter_map(|member| Some((member, given(member.name)?)));
                self.push(Header::Map(Some(members.clone().count())))?;
                for (member, value) in members {
                    self.text(member.name)?;
                    self.value(&member.of, value)?;
                }
                Ok(())
            }
            (Type::List { of, .. }, Value::Array(items)) => {
                self.push(Header::Array(Some(items.len())))?;
                items.iter().try_for_each(|value| self.value(of, value))
            }
            (Type::Map { of, .. }, Value::Object(entries)) => {
                self.push(Header::Map(Some(entries.len())))?;
                entries.iter().try_for_each(|(name, value)| {
                    self.text(name)?;
                    self.value(of, value)
                })
            }
            (Type::Bytes, Value::String(text)) => {
                let bytes = STANDARD.decode(text).map_err(|error| Unwritable(error.to_string()))?;
                self.out.bytes(&bytes, None).map_err(|error| Unwritable(error.to_string()))
            }
            (Type::Text, Value::String(text)) => self.text(text),
            (Type::Boolean, Value::Bool(value)) => {
                self.push(Header::Simple(if *value { simple::TRUE } else { simple::FALSE }))
            }
            (Type::Time, Value::Number(seconds)) => {
                self.push(Header::Tag(EPOCH))?;
                if self.protocol != Protocol::Cbor11 {
                    return self.number(seconds);
                }
                let time = seconds.as_f64().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
                let millis = time.and_then(|time| u64::try_from((time.as_micros() + 500) / 1_000).ok());
                self.push(Header::Positive(millis.ok_or_else(|| Unwritable(format!("{seconds} isn't a time")))?))
            }
            (Type::Integer | Type::Float, Value::Number(number)) => self.number(number),
            _ => Err(Unwritable(format!("{value} doesn't match AWS's model"))),
        }
    }

    fn number(&mut self, number: &Number) -> Result<(), Unwritable> {
        let header = match (number.as_u64(), number.as_i64(), number.as_f64()) {
            (Some(number), ..) => Header::Positive(number),
            (_, Some(number), _) => Header::Negative(number.unsigned_abs() - 1),
            (_, _, Some(number)) => Header::Float(number),
            _ => return Err(Unwritable(format!("{number} can't be written"))),
        };
        self.push(header)
    }
}
