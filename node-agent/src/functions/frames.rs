//! The messages between an agent and a runner, each after its length in four bytes. The agent sends a `FunctionCall`. The runner accepts
//! it with one byte before the function sees the event, and later sends a `FunctionResult`.

use std::io::{self, ErrorKind, Write as _};

use drydock_model::lambda::MESSAGE_BYTES_MAX;
use prost::Message;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::UnixStream;
use tokio::net::unix::pipe::Receiver;

/// Either end of the socket.
///
/// Tokio also watches a `UnixStream` for room to write, so each of the peer's reads would wake this process for nothing. A pipe's
/// receiver is watched only for input.
#[derive(Debug)]
pub(super) struct Connection {
    reader: BufReader<Receiver>,
    /// It never blocks.
    writer: std::os::unix::net::UnixStream,
}

impl Connection {
    pub(super) fn new(stream: UnixStream) -> io::Result<Self> {
        let writer = stream.into_std()?;
        let reader = Receiver::from_owned_fd_unchecked(writer.try_clone()?.into())?;
        Ok(Self { reader: BufReader::new(reader), writer })
    }

    pub(super) async fn write(&mut self, message: &impl Message) -> io::Result<()> {
        let length = message.encoded_len();
        let mut frame = Vec::with_capacity(size_of::<u32>() + length);
        frame.extend(u32::try_from(length).map_err(io::Error::other)?.to_be_bytes());
        message.encode(&mut frame)?;
        self.write_all(&frame).await
    }

    pub(super) async fn read<M: Message + Default>(&mut self) -> io::Result<M> {
        let length = self.reader.read_u32().await? as usize;
        // The agent adds an id to a result before it passes the result on.
        if length > MESSAGE_BYTES_MAX - 1_024 {
            return Err(io::Error::other("the message is too large"));
        }
        let mut bytes = vec![0; length];
        self.reader.read_exact(&mut bytes).await?;
        Ok(M::decode(&*bytes)?)
    }

    pub(super) async fn write_acceptance(&mut self) -> io::Result<()> {
        self.write_all(&[0]).await
    }

    pub(super) async fn read_acceptance(&mut self) -> io::Result<()> {
        self.reader.read_u8().await.map(drop)
    }

    async fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        let written = match self.writer.write(bytes) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => 0,
            written => written?,
        };
        if written == bytes.len() {
            return Ok(());
        }
        UnixStream::from_std(self.writer.try_clone()?)?.write_all(&bytes[written..]).await
    }
}

#[cfg(test)]
mod tests {
    use drydock_proto::agent::FunctionResult;

    use super::*;

    #[tokio::test]
    async fn messages_of_any_size_arrive_until_the_peer_closes() {
        let (agent, runner) = UnixStream::pair().unwrap();
        let mut agent = Connection::new(agent).unwrap();
        let mut runner = Connection::new(runner).unwrap();
        for length in [0, 1, 8_192, 3_000_000, 2] {
            let result = FunctionResult { payload: vec![7; length], ..FunctionResult::default() };
            runner.write_acceptance().await.unwrap();
            let reading = async {
                agent.read_acceptance().await?;
                agent.read::<FunctionResult>().await
            };
            let ((), received) = tokio::try_join!(runner.write(&result), reading).unwrap();
            assert!(received == result, "{length} bytes");
        }
        runner.write_acceptance().await.unwrap();
        drop(runner);
        agent.read_acceptance().await.unwrap();
        assert_eq!(agent.read::<FunctionResult>().await.unwrap_err().kind(), ErrorKind::UnexpectedEof);
    }
}
