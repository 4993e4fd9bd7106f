//! Finds the stacks in the files that a command line names.

use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_project::init::{Exporters, plan_for_check};
use drydock_project::plan::{Cdk, CloudFormation, Part, Plan, Stack};

/// The stack of a single template. The name is short, because templates build names of limited length from it.
const DEFAULT_STACK: &str = "app";

/// The files that are examined.
#[derive(Debug, Clone, Copy)]
pub enum Files<'a> {
    /// Folders and files of any kind. Their repository is searched for what belongs to them.
    Project(&'a [PathBuf]),
    /// Only these templates, in the order of their deployment. They may be pipes.
    Templates(&'a [PathBuf]),
    /// A folder that `cdk synth` has written.
    Assembly(&'a PathBuf),
}

impl<'a> Files<'a> {
    /// The paths as they were given.
    #[must_use]
    pub const fn paths(self) -> &'a [PathBuf] {
        match self {
            Self::Project(paths) | Self::Templates(paths) => paths,
            Self::Assembly(folder) => std::slice::from_ref(folder),
        }
    }

    /// The stacks at `paths`, which are these files in either of their versions.
    pub(super) fn find(self, paths: &[PathBuf], exporters: Exporters) -> Result<Plan, Failure> {
        let assembly = |folder: &PathBuf| Stack::Assembly(Cdk { folder: folder.clone(), ..Cdk::default() }).into();
        let parts = match self {
            Self::Project(_) => return plan_for_check(paths, exporters),
            Self::Templates(given) => names(given).into_iter().zip(paths).map(template).collect(),
            Self::Assembly(_) => paths.iter().map(assembly).collect(),
        };
        Ok(Plan { name: DEFAULT_STACK.to_owned(), parts, sources: paths.to_vec(), ..Plan::default() })
    }

    /// Applies `--stack`, or else names the stack of a single template.
    pub(super) fn choose(self, parts: &mut Vec<Part>, name: Option<&str>) -> Result<(), Failure> {
        if let Some(name) = name {
            return choose_stack(parts, name);
        }
        if let Some(Part { stack: Stack::CloudFormation(stack), name: name @ None }) = parts.last_mut()
            && matches!(self.paths(), [path] if path.is_file() && path.file_name() == stack.template.file_name())
        {
            *name = Some(DEFAULT_STACK.to_owned());
        }
        Ok(())
    }
}

fn template((name, file): (String, &PathBuf)) -> Part {
    let stack = CloudFormation { template: file.clone(), ..CloudFormation::default() };
    Part { name: Some(name), stack: Stack::CloudFormation(stack) }
}

/// Several stacks are named after their files.
fn names(files: &[PathBuf]) -> Vec<String> {
    let mut all: Vec<String> = Vec::new();
    for stem in files.iter().map(PathBuf::as_path).map(Path::file_stem) {
        let stem = stem.filter(|_| files.len() > 1).map_or(DEFAULT_STACK.into(), |stem| stem.to_string_lossy());
        let name = stem.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
        all.push(if all.contains(&name) { format!("{name}-{}", all.len() + 1) } else { name });
    }
    all
}

/// Applies `--stack`. A project's stack needs the stacks before it, and any other name is for the last stack.
fn choose_stack(parts: &mut Vec<Part>, name: &str) -> Result<(), Failure> {
    if let Some(position) = parts.iter().position(|part| part.name.as_deref() == Some(name)) {
        parts.truncate(position + 1);
        return Ok(());
    }
    match parts.last_mut() {
        Some(Part { stack: Stack::Cdk(app) | Stack::Assembly(app), .. }) => app.stack = Some(name.to_owned()),
        Some(Part { stack: Stack::CloudFormation(_) | Stack::Converted(_), name: own }) => {
            check_stack_name(name)?;
            *own = Some(name.to_owned());
        }
        _ => return Err(Failure::Usage(format!("the project has no stack {name}. Give a root module by its path"))),
    }
    Ok(())
}

fn check_stack_name(name: &str) -> Result<(), Failure> {
    if name.is_empty() || name.contains(|letter: char| !letter.is_ascii_alphanumeric() && letter != '-') {
        return Err(Failure::Usage(format!(
            "a stack's name can have only letters, digits and hyphens, unlike {name:?}"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use drydock_project::plan::Terraform;

    use super::*;

    #[test]
    fn several_templates_get_distinct_names_from_their_files() {
        assert_eq!(names(&["/dev/stdin".into()]), ["app"]);
        assert_eq!(
            names(&["a/my_vpc.yaml", "/dev/fd/63", "b/my.vpc.json"].map(PathBuf::from)),
            ["my-vpc", "63", "my-vpc-3"]
        );
    }

    #[test]
    fn the_option_for_a_stack_is_never_ignored() {
        let module = |name: &str| Part { name: Some(name.into()), stack: Stack::Terraform(Terraform::default()) };
        let mut parts = vec![module("network"), module("app"), module("jobs")];
        choose_stack(&mut parts, "app").unwrap();
        assert_eq!(parts, [module("network"), module("app")]);
        assert!(choose_stack(&mut parts, "other").is_err());

        let mut parts = vec![Stack::Cdk(Cdk::default()).into()];
        choose_stack(&mut parts, "Prod/Web").unwrap();
        assert_eq!(parts[0].stack, Stack::Cdk(Cdk { stack: Some("Prod/Web".into()), ..Cdk::default() }));

        let mut parts = vec![Stack::CloudFormation(CloudFormation::default()).into()];
        assert!(choose_stack(&mut parts, "../a").is_err());
        choose_stack(&mut parts, "shop").unwrap();
        assert_eq!(parts[0].name.as_deref(), Some("shop"));
    }
}
