//! Turns the command line into the stacks that it asks for.

use std::path::PathBuf;

use clap::Args;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_stacks::templates::source::{Wanted, prepare};
use drydock_stacks::templates::{StackInputs, assembly};

/// A template, or a cloud assembly.
#[derive(Debug, Args)]
pub struct Source {
    /// The stack's name. With --cdk, the stack to deploy with its dependencies, in place of all stacks.
    #[arg(required_unless_present = "cdk")]
    stack: Option<String>,
    /// The template, in JSON or YAML. Nested templates, code and definitions may be relative paths.
    #[arg(short, long, required_unless_present = "cdk", conflicts_with = "cdk")]
    file: Option<PathBuf>,
    /// The folder that `cdk synth` has written. Its files are uploaded, and its images are built with Docker and pushed.
    #[arg(long, value_name = "FOLDER")]
    cdk: Option<PathBuf>,
    /// Deploys placeholders for the resources whose types Drydock doesn't support, instead of refusing the template.
    #[arg(long)]
    skip_unsupported: bool,
    #[command(flatten)]
    inputs: StackInputs,
}

impl Source {
    /// The stacks in the order of their deployment.
    pub(super) async fn read(self, context: &Context) -> Result<Vec<Wanted>, Failure> {
        let mut all = match (&self.cdk, self.file) {
            (Some(folder), _) => assembly::read(context, folder, self.stack.as_deref()).await?,
            (None, file) => {
                vec![Wanted::new(context.clone(), self.stack.unwrap_or_default(), &file.unwrap_or_default())?]
            }
        };
        self.inputs.give_to(&mut all)?;
        for wanted in &mut all {
            wanted.skips_unsupported = self.skip_unsupported;
            wanted.prefer_uploaded(true).await?;
        }
        prepare(context, &mut all)?;
        Ok(all)
    }
}
