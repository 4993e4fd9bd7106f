//! Carries connections from the front's ports to the controllers in the inner container. Each connection to the socket in the volume
//! begins with two bytes: the kind of port, and the controller's index.

use std::fs::{DirBuilder, File};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use drydock_tls::introduction;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional_with_sizes};
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};

use super::neighbours::Neighbours;
use crate::up::layout::Layout;

pub(super) const AWS: u8 = 0;
pub(super) const API: u8 = 1;
/// The pause before a socket that isn't ready is tried again.
const RETRY_PAUSE: Duration = Duration::from_millis(10);
const BUFFER_BYTES: usize = 32 * 1_024;

/// The socket's folder. It stays open, because its path may be too long for a socket's address.
#[derive(Debug)]
pub(super) struct Socket(File);

impl Socket {
    pub(super) fn in_folder(data_dir: &Path) -> io::Result<Self> {
        // The controllers limit the connections, and each takes two files here.
        drydock_tls::open_files::raise(u64::MAX);
        let folder = data_dir.join("front");
        DirBuilder::new().recursive(true).mode(0o700).create(&folder)?;
        File::open(folder).map(Self)
    }

    /// Fails if another front uses the volume.
    pub(super) fn claim(&self) -> io::Result<()> {
        self.0.try_lock().map_err(|_| io::Error::other("another container runs Drydock on this volume"))
    }

    fn path(&self) -> String {
        format!("/proc/self/fd/{}/socket", self.0.as_raw_fd())
    }

    /// Completes when the inner container has opened the socket.
    pub(super) async fn opened(&self) {
        while UnixStream::connect(self.path()).await.is_err() {
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// The front's side. Never returns.
    pub(super) async fn pass_in(&self, listener: &TcpListener, destination: [u8; 2], neighbours: &Arc<Neighbours>) {
        loop {
            let Ok((mut client, address)) = listener.accept().await else {
                tokio::time::sleep(RETRY_PAUSE).await;
                continue;
            };
            let (path, neighbours) = (self.path(), Arc::clone(neighbours));
            tokio::spawn(async move {
                client.set_nodelay(true)?;
                let mut inner = UnixStream::connect(path).await?;
                inner.write_all(&destination).await?;
                if let Some(task_arn) = neighbours.task_at(address.ip()).await?
                    && (destination[0] == API || !introduction::send(&mut inner, &task_arn).await?)
                {
                    return Err(io::ErrorKind::PermissionDenied.into());
                }
                copy_bidirectional_with_sizes(&mut client, &mut inner, BUFFER_BYTES, BUFFER_BYTES).await
            });
        }
    }
}

/// The inner container's side, which runs until the process ends.
pub(super) fn open(data_dir: &Path, layout: &Layout) -> io::Result<()> {
    let socket = Socket::in_folder(data_dir)?;
    // An earlier run has left its socket. If that can't be removed, `bind` fails.
    drop(std::fs::remove_file(socket.path()));
    let listener = UnixListener::bind(socket.path())?;
    let layout = Arc::new(layout.clone());
    tokio::spawn(async move {
        loop {
            match listener.accept().await {
                Ok((front, _)) => drop(tokio::spawn(pass_on(front, Arc::clone(&layout)))),
                Err(_) => tokio::time::sleep(RETRY_PAUSE).await,
            }
        }
    });
    Ok(())
}

/// Any controller takes any request, so the next one stands in for a controller that is down.
async fn pass_on(mut front: UnixStream, layout: Arc<Layout>) -> io::Result<()> {
    let kind = front.read_u8().await?;
    let index = front.read_u8().await?;
    for place in layout.controllers.iter().cycle().skip(index.into()).take(layout.controllers.len()) {
        let port = if kind == API { place.api_port } else { place.aws_port };
        if let Ok(mut controller) = TcpStream::connect((layout.listen, port)).await {
            controller.set_nodelay(true)?;
            copy_bidirectional_with_sizes(&mut front, &mut controller, BUFFER_BYTES, BUFFER_BYTES).await?;
            break;
        }
    }
    Ok(())
}
