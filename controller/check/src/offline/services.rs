//! Calls the services of a deployment, by the same path as a controller.

use drydock_cloudformation::{dry, placeholder, resolve};
use drydock_kit::{AwsError, Origin, Outcome, Query, refused};
use drydock_model::managed::Engines;
use drydock_requests::entrance::{self, Audience};
use drydock_requests::{DryRun, Request, answer, path};
use drydock_services::ALL;
use drydock_state::row::{Names, Subnet};
use drydock_state::{Command, Settings};
use serde_json::Value;

use super::Deployment;

/// Every region of a state has the zones a, b and c. Some of AWS's regions also have these.
const FURTHER_ZONES: [char; 3] = ['d', 'e', 'f'];

impl Deployment {
    pub(super) fn set_up(&mut self) -> Result<(), AwsError> {
        self.dry_run().apply(Command::NewEpoch)?;
        self.dry_run()
            .apply(Command::PutSettings(Settings { managed_engines: Engines::Record, ..Settings::default() }))?;
        // A zone exists as soon as it has a subnet.
        let mut names = Names::default();
        for letter in FURTHER_ZONES {
            let zone = format!("{}{letter}", self.scope.region);
            let id = format!("subnet-{}", &placeholder::of(&zone)[1..]);
            names.subnets.insert(id.into(), Subnet { availability_zone: zone.into(), cidr: None });
        }
        self.dry_run().apply(Command::PutNames(Box::new(names))).map(drop)
    }

    /// Calls an operation, such as `ec2:CreateRoute`, with AWS's JSON.
    ///
    /// # Errors
    /// AWS's exception.
    pub fn call(&mut self, operation: &str, fields: &Value) -> Result<Value, AwsError> {
        let request = read_request(operation, fields)?;
        let response = if request.is_write() {
            let outcome = self.carry_out(request.clone())?;
            path::written(&self.state, &self.scope, &request, outcome)?
        } else {
            answer::read(&self.state, &self.scope, self.now, &request, None)?
        };
        response.to_json().and_then(|body| serde_json::from_slice(&body)).map_err(defect)
    }

    const fn dry_run(&mut self) -> DryRun<'_> {
        DryRun { state: &mut self.state, scope: &self.scope, now: self.now }
    }

    pub(super) fn carry_out(&mut self, request: Request) -> Result<Outcome, AwsError> {
        let (outcome, records) = self.dry_run().write(request)?;
        for record in records {
            self.dry_run().apply(Command::Call(record))?;
        }
        Ok(outcome)
    }
}

impl dry::Services for Deployment {
    fn query(&self) -> Query<'_> {
        Self::query(self)
    }

    fn write(&mut self, operation: &str, fields: &Value) -> Result<Outcome, AwsError> {
        let mut fields = fields.clone();
        resolve(&self.keys(), &mut fields)?;
        self.carry_out(read_request(operation, &fields)?)
    }
}

fn read_request(operation: &str, fields: &Value) -> Result<Request, AwsError> {
    let (package, name) = operation.split_once(':').unwrap_or(("", operation));
    Ok(entrance::read(&ALL, Audience::Controllers, package, name, fields.to_string().as_bytes())?)
}

fn defect(error: impl std::fmt::Display) -> AwsError {
    refused(Origin::Machine, "InternalFailure", format!("A defect in Drydock has interrupted the request: {error}"))
}
