//! The options that give stacks their parameters and tags.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::Args;
use drydock_client::failure::Failure;
use drydock_client::parameter_files;

use super::source::Wanted;

/// The parameters and tags of stacks.
#[derive(Debug, Default, Args)]
pub struct StackInputs {
    /// A parameter's value, also as ParameterKey=NAME,ParameterValue=VALUE, or a file of values as file://FILE. Can be repeated.
    #[arg(short, long = "parameter", value_name = "NAME=VALUE", value_parser = parameter)]
    parameters: Vec<Parameter>,
    /// A file of values in a format of the AWS CLI, CodePipeline or SAM. Can be repeated. The values of -p win.
    #[arg(long = "parameter-file", value_name = "FILE")]
    parameter_files: Vec<PathBuf>,
    /// A tag of the stack and its resources. Can be repeated.
    #[arg(long = "tag", value_name = "KEY=VALUE", value_parser = pair)]
    tags: Vec<(String, String)>,
}

/// An argument of `-p`.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Parameter {
    Value(String, String),
    File(PathBuf),
}

fn pair(given: &str) -> Result<(String, String), String> {
    given
        .split_once('=')
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .ok_or_else(|| "it must contain `=`".to_owned())
}

fn parameter(given: &str) -> Result<Parameter, String> {
    if let Some(path) = given.strip_prefix("file://") {
        return Ok(Parameter::File(path.into()));
    }
    match given.strip_prefix("ParameterKey=").and_then(|rest| rest.split_once(",ParameterValue=")) {
        // The AWS CLI needs backslashes before the commas of a list.
        Some((name, value)) => Ok(Parameter::Value(name.to_owned(), value.replace("\\,", ","))),
        None => pair(given).map(|(name, value)| Parameter::Value(name, value)),
    }
}

impl StackInputs {
    /// Whether no option was given.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.parameters.is_empty() && self.parameter_files.is_empty() && self.tags.is_empty()
    }

    /// The files that the options name.
    pub fn files(&self) -> impl Iterator<Item = &PathBuf> {
        let files =
            self.parameters.iter().filter_map(|one| if let Parameter::File(file) = one { Some(file) } else { None });
        self.parameter_files.iter().chain(files)
    }

    /// Gives each stack the tags, and the parameters that it declares. As with `aws cloudformation deploy`, a file may have others too.
    pub fn give_to(&self, all: &mut [Wanted]) -> Result<(), Failure> {
        for parameter in &self.parameters {
            if let Parameter::Value(name, _) = parameter
                && all.iter().all(|wanted| !wanted.declared.contains(name))
            {
                return Err(Failure::Usage(format!("the template has no parameter {name}")));
            }
        }
        self.give_from(all, &Path::to_owned)
    }

    /// Like [`Self::give_to`], but no parameter has to be declared, and `locate` says where each file is read.
    pub(crate) fn give_from(&self, all: &mut [Wanted], locate: &dyn Fn(&Path) -> PathBuf) -> Result<(), Failure> {
        let mut values = BTreeMap::new();
        for file in &self.parameter_files {
            values.extend(parameter_files::read(&locate(file))?);
        }
        for parameter in &self.parameters {
            match parameter {
                Parameter::File(file) => values.extend(parameter_files::read(&locate(file))?),
                Parameter::Value(name, value) => drop(values.insert(name.clone(), value.clone())),
            }
        }
        for wanted in all {
            wanted.parameters.extend(values.clone().into_iter().filter(|(name, _)| wanted.declared.contains(name)));
            wanted.tags.extend(self.tags.iter().cloned());
            wanted.learn_secrets();
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_parameter_has_the_forms_of_the_aws_cli() {
        let value = |value: &str| Ok(Parameter::Value("A".into(), value.into()));
        assert_eq!(parameter("A=b=c"), value("b=c"));
        assert_eq!(parameter("A=file://b"), value("file://b"));
        assert_eq!(parameter(r"ParameterKey=A,ParameterValue=b\,c"), value("b,c"));
        assert_eq!(parameter("file://a=b.json"), Ok(Parameter::File("a=b.json".into())));
        assert!(parameter("A").is_err());
    }
}
