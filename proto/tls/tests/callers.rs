//! Whose a connection on loopback is.

use std::assert_matches;

use drydock_tls::local_users::{Admitted, Stranger};
use drydock_tls::{introduction, relayed};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

/// The address of a listener, and the address by which a client reaches it.
const WAYS: [(&str, &str); 4] =
    [("127.0.0.1", "127.0.0.1"), ("::1", "::1"), ("127.0.0.1", "::ffff:127.0.0.1"), ("::ffff:127.0.0.1", "127.0.0.1")];

fn own() -> u32 {
    rustix::process::geteuid().as_raw()
}

/// The client's end and the server's end of a connection.
async fn pair((listen, dial): (&str, &str)) -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind((listen, 0)).await.unwrap();
    let client = TcpStream::connect((dial, listener.local_addr().unwrap().port())).await.unwrap();
    (client, listener.accept().await.unwrap().0)
}

#[tokio::test]
async fn a_port_admits_its_owners_and_the_users_of_the_setting() {
    for way in WAYS {
        let (_client, server) = pair(way).await;
        let check = |setting: &str| Admitted::new([own() + 1], setting).check(&server);
        assert_matches!(Admitted::new([own()], "nonsense").check(&server), Ok(()), "{way:?}");
        assert_matches!(check(""), Err(Stranger::User(user)) if user == own(), "{way:?}");
        assert_matches!(check(&format!("7, {},", own())), Ok(()));
        assert_matches!(check("all"), Ok(()));
        assert_matches!(check(&format!("{},ann", own())), Err(Stranger::Setting(_, word)) if word == "ann");
    }
}

#[tokio::test]
async fn a_client_that_has_closed_its_socket_is_not_taken_for_root() {
    let (mut client, mut server) = pair(WAYS[0]).await;
    let admitted = Admitted::new([0, own()], "");
    client.shutdown().await.unwrap();
    assert_eq!(server.read(&mut [0]).await.unwrap(), 0);
    assert_matches!(admitted.check(&server), Ok(()), "it still waits for its response");
    drop(client);
    assert_matches!(admitted.check(&server), Err(Stranger::Unknown(_)));
}

#[tokio::test]
async fn a_connection_for_a_stack_is_not_its_owners() {
    for (listen, dial) in WAYS {
        let listener = TcpListener::bind((listen, 0)).await.unwrap();
        let _client = relayed::connect((dial, listener.local_addr().unwrap().port())).await.unwrap();
        let (server, _) = listener.accept().await.unwrap();
        for setting in ["", "all"] {
            assert_matches!(Admitted::new([own()], setting).check(&server), Err(Stranger::Relayed), "{listen} {dial}");
        }
    }
}

#[tokio::test]
async fn an_introduction_leaves_the_tasks_own_bytes_alone() {
    let (mut agent, mut port) = pair(WAYS[0]).await;
    let (sent, received) = tokio::join!(introduction::send(&mut agent, "arn:task/a"), introduction::receive(&mut port));
    assert_eq!((sent.unwrap(), received.unwrap().as_deref()), (true, Some("arn:task/a")));

    agent.write_all(b"GET").await.unwrap();
    assert_eq!(introduction::receive(&mut port).await.unwrap(), None);
    assert_eq!(port.read_u8().await.unwrap(), b'G');
}

#[tokio::test]
async fn only_a_controller_that_knows_no_introductions_gets_an_anonymous_connection() {
    for (response, expected) in [("HTTP/1.0 400 Bad Request\r\n", Some(false)), ("HTTP/1.1 503 Busy\r\n", None)] {
        let (mut agent, mut port) = pair(WAYS[0]).await;
        port.write_all(response.as_bytes()).await.unwrap();
        assert_eq!(introduction::send(&mut agent, "arn:task/a").await.ok(), expected);
    }
}
