//! Which messages wait for a burst, and that none is lost or overtaken.

use std::io::{ErrorKind, IoSlice};
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};

use super::{BURST_MESSAGES_MAX, Batched, MESSAGE_BYTES_MAX, PROMPT_MESSAGES_MAX, note_idle_thread};

fn pair(room: usize) -> (Batched<DuplexStream>, DuplexStream) {
    let (socket, peer) = duplex(room);
    (Batched::new(socket), peer)
}

async fn send(socket: &mut Batched<DuplexStream>, message: &[u8]) {
    assert_eq!(socket.write_vectored(&[IoSlice::new(message)]).await.unwrap(), message.len());
    socket.flush().await.unwrap();
}

/// The clock is paused, so the timeout passes as soon as all tasks are stuck.
async fn read_all(mut peer: DuplexStream) -> String {
    let mut text = String::new();
    tokio::time::timeout(Duration::from_secs(1), peer.read_to_string(&mut text)).await.unwrap().unwrap();
    text
}

async fn leaves_at_once(length: usize) -> bool {
    let (mut socket, mut peer) = pair(length);
    send(&mut socket, &vec![0; length]).await;
    peer.read_u8().now_or_never().is_some()
}

#[tokio::test]
async fn only_the_small_messages_of_a_busy_thread_wait() {
    note_idle_thread();
    for _ in 0..PROMPT_MESSAGES_MAX {
        assert!(leaves_at_once(1).await);
    }
    assert!(!leaves_at_once(MESSAGE_BYTES_MAX).await);
    assert!(leaves_at_once(MESSAGE_BYTES_MAX + 1).await);
}

#[tokio::test(start_paused = true)]
async fn all_messages_arrive_even_if_their_sockets_are_dropped() {
    let mut peers = Vec::new();
    for number in 0..=BURST_MESSAGES_MAX * 3 {
        let (mut socket, peer) = pair(8);
        send(&mut socket, number.to_string().as_bytes()).await;
        peers.push(peer);
    }
    for (number, peer) in peers.into_iter().enumerate() {
        assert_eq!(read_all(peer).await, number.to_string());
    }
}

#[tokio::test(start_paused = true)]
async fn writes_and_the_shutdown_keep_their_order_on_a_full_socket() {
    let (mut socket, peer) = pair(2);
    tokio::spawn(async move {
        send(&mut socket, b"one ").await;
        send(&mut socket, b"two ").await;
        socket.write_all(b"three ").await.unwrap();
        send(&mut socket, b"four").await;
        socket.shutdown().await.unwrap();
    });
    assert_eq!(read_all(peer).await, "one two three four");
}

#[tokio::test(start_paused = true)]
async fn a_new_owner_that_only_reads_finishes_a_message_that_did_not_fit() {
    let (mut socket, mut peer) = pair(2);
    send(&mut socket, b"request").await;
    tokio::spawn(async move { socket.read_u8().await });
    let mut received = [0; 7];
    tokio::time::timeout(Duration::from_secs(1), peer.read_exact(&mut received)).await.unwrap().unwrap();
    assert_eq!(&received, b"request");
}

#[tokio::test(start_paused = true)]
async fn the_owner_learns_that_a_burst_has_failed() {
    let (mut socket, peer) = pair(8);
    send(&mut socket, b"lost").await;
    drop(peer);
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(socket.flush().await.unwrap_err().kind(), ErrorKind::BrokenPipe);
}
