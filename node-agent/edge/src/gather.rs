//! Small vectored writes as one plain write. For a socket, the kernel handles `send` faster than `writev`, which passes its file layer.

use std::io::{IoSlice, Result};
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::AsyncWrite;

/// Up to this many bytes, copying the slices costs less than `writev`.
const GATHERED_BYTES_MAX: usize = 2_048;

/// Does what [`AsyncWrite::poll_write_vectored`] does.
pub(crate) fn poll_write(
    stream: Pin<&mut impl AsyncWrite>,
    cx: &mut Context<'_>,
    slices: &[IoSlice<'_>],
) -> Poll<Result<usize>> {
    if let [only] = slices {
        return stream.poll_write(cx, only);
    }
    let (mut gathered, mut length) = ([0; GATHERED_BYTES_MAX], 0);
    for slice in slices {
        let Some(room) = gathered.get_mut(length..length + slice.len()) else {
            return stream.poll_write_vectored(cx, slices);
        };
        room.copy_from_slice(slice);
        length += slice.len();
    }
    stream.poll_write(cx, &gathered[..length])
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;

    #[test]
    fn all_bytes_are_written_in_order_around_the_limit() {
        for length in [0, 1, GATHERED_BYTES_MAX - 5, GATHERED_BYTES_MAX - 4, GATHERED_BYTES_MAX, 100_000] {
            let body = vec![b'x'; length];
            let slices = [&b"head"[..], &body, b"\n"];
            let (mut written, mut cx) = (Vec::new(), Context::from_waker(Waker::noop()));
            let result = poll_write(Pin::new(&mut written), &mut cx, &slices.map(IoSlice::new));
            assert!(matches!(result, Poll::Ready(Ok(count)) if count == length + 5), "{length}: {result:?}");
            assert_eq!(written, slices.concat());
        }
    }
}
