//! The stack of `examples/scaling`, applied to a cluster.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::aws_clients::{Stack, Tool};
use crate::http::Connection;
use crate::{aws_port, docker, workspace};

/// The applied stack.
#[derive(Debug)]
pub struct Example {
    /// Terraform's folder.
    pub stack: Stack,
    aws: String,
    urls: Value,
}

/// Sends one request to a service of the example, and returns the response's status.
///
/// # Errors
/// There is no response.
pub async fn request(address: &str) -> Result<u16> {
    let request = format!("GET /cgi-bin/work HTTP/1.1\r\nHost: {address}\r\n\r\n");
    Ok(Connection::dial(address).await?.call(request.as_bytes()).await?.status)
}

impl Example {
    /// Applies a copy of the stack in `folder`, through the AWS port `aws`.
    ///
    /// # Errors
    /// Terraform fails.
    pub fn apply(tool: Tool, folder: &Path, aws: &str) -> Result<Self> {
        let home = folder.join("stack");
        std::fs::create_dir(&home)?;
        for name in ["main.tf", "network.tf", "services.tf", "scaling.tf", "schedule.tf", "serve.sh"] {
            std::fs::copy(workspace::root().join("examples/scaling").join(name), home.join(name))?;
        }
        std::fs::write(home.join("terraform.tfvars"), format!("image = {:?}", docker::IMAGE))?;
        let stack = Stack::init_with(tool, home, aws)?;
        stack.run(&["apply", "-auto-approve"])?;
        let urls = stack.run(&["output", "-json", "urls"])?.parse()?;
        Ok(Self { stack, aws: aws.to_owned(), urls })
    }

    /// Calls an operation in the stack's region.
    ///
    /// # Errors
    /// The call fails.
    pub fn call(&self, service: &str, target: &str, request: &Value) -> Result<Value> {
        let response = aws_port::call_in(&self.aws, &format!("eu-west-1/{service}"), target, request)?;
        ensure!(response.status == 200, "{target}: {}", response.body);
        response.json()
    }

    /// Calls an operation of ECS in the stack's cluster.
    ///
    /// # Errors
    /// The call fails.
    pub fn ecs(&self, operation: &str, mut request: Value) -> Result<Value> {
        request["cluster"] = json!("scaling");
        self.call("ecs", &format!("AmazonEC2ContainerServiceV20141113.{operation}"), &request)
    }

    /// The description of a service.
    ///
    /// # Errors
    /// The call fails.
    pub fn service(&self, name: &str) -> Result<Value> {
        self.ecs("DescribeServices", json!({ "services": [name] }))?["services"].get(0).cloned().context("no service")
    }

    /// The host and the port of a service's listener.
    #[must_use]
    pub fn address(&self, service: &str) -> String {
        self.urls[service].as_str().and_then(|url| url.split('/').nth(2)).unwrap_or_default().to_owned()
    }

    /// Sends requests to a service at an even rate, until the result is dropped.
    #[must_use]
    pub fn load(&self, service: &str, a_second: u32) -> JoinSet<()> {
        let (address, mut ticks) = (self.address(service), tokio::time::interval(Duration::from_secs(1) / a_second));
        JoinSet::from_iter([async move {
            loop {
                ticks.tick().await;
                let address = address.clone();
                tokio::spawn(async move { request(&address).await });
            }
        }])
    }
}
