//! Closes a test's cluster, and calls it as different callers.

use std::path::PathBuf;

use anyhow::Result;
use drydock_client::login::Login;
use drydock_proto::Encoded;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status};

use crate::cluster::{Cluster, READY_MAX};
use crate::wait;

impl Cluster {
    /// Runs a command line whose words have no spaces, and returns its output.
    ///
    /// # Errors
    /// The command fails.
    pub fn run(&self, line: &str) -> Result<String> {
        self.command(&line.split(' ').collect::<Vec<_>>())?.ok()
    }

    /// Closes the cluster as an operator would. Afterwards, clients use the first controller's certificate.
    ///
    /// # Errors
    /// A member gets no certificate in time.
    pub async fn close(&mut self) -> Result<()> {
        self.run("trust enable")?;
        self.credentials = Some(self.controllers[0].data_dir.clone());
        wait::holds("the cluster can be closed", READY_MAX, async || self.run("trust require").map(drop))
            .await
            .map(drop)
    }

    /// Creates a user, and returns the file with the user's credentials.
    ///
    /// # Errors
    /// The user is refused.
    pub fn user(&self, name: &str, flags: &str) -> Result<PathBuf> {
        let file = self.folder().join(format!("{name}.credentials"));
        std::fs::write(&file, self.run(&format!("user create {name} {flags}"))?)?;
        Ok(file)
    }
}

/// One caller's connection to a gRPC port.
#[derive(Debug, Clone)]
pub struct Caller {
    channel: Channel,
    login: Login,
}

impl Caller {
    /// Connects at the first call.
    ///
    /// # Errors
    /// The address is malformed.
    pub fn new(address: &str, login: Login) -> Result<Self> {
        Ok(Self { channel: login.tls.connect_lazy(&Endpoint::from_shared(format!("http://{address}"))?), login })
    }

    /// Sends one message to any rpc, and returns the first message of the response.
    ///
    /// # Errors
    /// The rpc's status.
    pub async fn call(&self, path: &str, message: Vec<u8>) -> Result<Vec<u8>, Status> {
        let (mut grpc, mut request) = (tonic::client::Grpc::new(self.channel.clone()), Request::new(message));
        if let Some(key) = &self.login.authorization {
            request.metadata_mut().insert("authorization", key.clone());
        }
        grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
        let path = path.parse().map_err(|_| Status::invalid_argument(path))?;
        Ok(grpc
            .server_streaming(request, path, Encoded)
            .await?
            .into_inner()
            .message()
            .await?
            .unwrap_or_default()
            .into())
    }
}
