//! The messages between an agent and a runner, each after its length in four bytes. The agent sends a `FunctionCall`. The runner accepts
//! it with one byte before the function sees the event, and later sends a `FunctionResult`.

use std::io;

use drydock_model::lambda::MESSAGE_BYTES_MAX;
use prost::Message;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;

pub(super) async fn write(stream: &mut UnixStream, message: &impl Message) -> io::Result<()> {
    let mut frame = u32::try_from(message.encoded_len()).map_err(io::Error::other)?.to_be_bytes().to_vec();
    message.encode(&mut frame)?;
    stream.write_all(&frame).await
}

pub(super) async fn read<M: Message + Default>(stream: &mut UnixStream) -> io::Result<M> {
    let length = stream.read_u32().await? as usize;
    // The agent adds an id to a result before it passes the result on.
    if length > MESSAGE_BYTES_MAX - 1_024 {
        return Err(io::Error::other("the message is too large"));
    }
    let mut bytes = vec![0; length];
    stream.read_exact(&mut bytes).await?;
    Ok(M::decode(&*bytes)?)
}
