//! gRPC's codec for messages that are encoded already.

use prost::bytes::{Buf as _, BufMut as _, Bytes};
use tonic::Status;
use tonic::codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};

/// Hands on the bytes of requests and answers: which messages they are is known by the path alone.
#[derive(Debug, Clone, Copy)]
pub struct Encoded;

impl Encoded {
    /// Each call allocates two buffers, which grow on demand. Most messages need far less than tonic's default of 8 KiB.
    fn small_buffers() -> BufferSettings {
        const INITIAL_BYTES: usize = 512;
        const YIELD_BYTES: usize = 32 * 1024;
        BufferSettings::new(INITIAL_BYTES, YIELD_BYTES)
    }
}

impl Codec for Encoded {
    type Encode = Vec<u8>;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        *self
    }

    fn decoder(&mut self) -> Self {
        *self
    }
}

impl Encoder for Encoded {
    type Item = Vec<u8>;
    type Error = Status;

    fn encode(&mut self, message: Vec<u8>, into: &mut EncodeBuf<'_>) -> Result<(), Status> {
        into.put_slice(&message);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        Self::small_buffers()
    }
}

impl Decoder for Encoded {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, message: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(message.copy_to_bytes(message.remaining())))
    }

    fn buffer_settings(&self) -> BufferSettings {
        Self::small_buffers()
    }
}
