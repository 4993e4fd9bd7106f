//! The templates on which a check and a stack are compared.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use drydock_cloudformation::{Template, dry, to_json};
use drydock_kit::resources::text;

/// A template with one mistake for each way in which a stack can be refused.
const REFUSED: [(&str, &str); 5] = [
    ("by the parser", "Resources: { Queue: [ }"),
    ("by the compiler", "Resources:\n  Queue: { Type: AWS::SQS::Queue }\n  Topic: { Type: AWS::SNS::Topic, DependsOn: Absent }"),
    ("by a service", "Resources:\n  Archive: { Type: AWS::SQS::Queue }\n  Bucket: { Type: AWS::S3::Bucket, Properties: { BucketName: My_Bucket } }"),
    (
        "by a restriction",
        "Resources:
  Database:
    Type: AWS::RDS::DBInstance
    Properties: { Engine: postgres, DBInstanceClass: db.t3.micro, AllocatedStorage: 20, MasterUsername: app, MasterUserPassword: short }",
    ),
    (
        "by a race",
        "Resources:
  Scalable:
    Type: AWS::ApplicationAutoScaling::ScalableTarget
    Properties: { ServiceNamespace: dynamodb, ResourceId: table/orders, ScalableDimension: 'dynamodb:table:ReadCapacityUnits', MinCapacity: 1, MaxCapacity: 2 }
  Tracking:
    Type: AWS::ApplicationAutoScaling::ScalingPolicy
    Properties:
      { ServiceNamespace: dynamodb, ResourceId: table/orders, ScalableDimension: 'dynamodb:table:ReadCapacityUnits', PolicyName: reads, PolicyType: TargetTrackingScaling }",
    ),
];

pub(super) struct Sample {
    pub(super) name: String,
    pub(super) template: String,
    /// The template's own file, next to the files that it names.
    pub(super) file: Option<PathBuf>,
}

impl Sample {
    /// A value for each parameter that needs one. Most of them name an image.
    pub(super) fn parameters(&self) -> BTreeMap<String, String> {
        let Ok(template) = Template::parse_without_macros(&self.template) else { return BTreeMap::new() };
        let value = |name: &str| {
            let declaration = &template.root["Parameters"][name];
            match declaration["AllowedValues"].get(0) {
                Some(allowed) => text(allowed),
                None if declaration["Type"] == "Number" => "1".to_owned(),
                None if name == "Visitors" => "10.0.0.0/8".to_owned(),
                None if name == "Action" => "*".to_owned(),
                None => "busybox".to_owned(),
            }
        };
        dry::open_parameters(&template, &BTreeMap::new()).iter().map(|name| (name.clone(), value(name))).collect()
    }
}

pub(super) fn refused() -> Vec<Sample> {
    REFUSED.map(|(name, template)| Sample { name: name.to_owned(), template: template.to_owned(), file: None }).into()
}

/// One mutant of every `step`.
pub(super) fn mutants(step: usize) -> Vec<Sample> {
    let sample = |(name, template)| Sample { name, template: format!("{template:#}"), file: None };
    super::mutant::templates(step).into_iter().map(sample).collect()
}

/// The templates in the folder `shared`.
pub(super) fn shared() -> Vec<Sample> {
    below(Path::new(&std::env::var("DRYDOCK_TEST_SAMPLES").unwrap()))
}

/// The templates below a folder. A patch stands for the file `stack.yaml` above its own folder, with that patch applied.
pub(super) fn below(folder: &Path) -> Vec<Sample> {
    let mut paths = Vec::new();
    files(folder, &mut paths);
    paths.sort();
    let read = |path: PathBuf| {
        let name = path.strip_prefix(folder).unwrap().display().to_string();
        match path.extension()?.to_str()? {
            "yaml" | "yml" | "json" | "template" => {
                let template = String::from_utf8_lossy(&std::fs::read(&path).unwrap()).into_owned();
                Some(Sample { name, template, file: Some(path) })
            }
            // Such a patch corrects the repository beside it.
            "patch" if path.ends_with("fix.patch") => None,
            "patch" => Some(Sample { name, template: patched(&path)?, file: None }),
            _ => None,
        }
    };
    // A file that doesn't parse may be a template, which both sides must then refuse.
    let is_template = |sample: &Sample| {
        sample.template.contains("AWS::")
            && to_json(&sample.template).map_or(true, |root| root.get("Resources").is_some())
    };
    paths.into_iter().filter_map(read).filter(is_template).collect()
}

fn patched(patch: &Path) -> Option<String> {
    let original = Some(patch.parent()?.with_file_name("stack.yaml")).filter(|original| original.exists())?;
    let output = Command::new("patch")
        .args(["--silent", "--reject-file=-", "--output=-"])
        .arg(original)
        .arg(patch)
        .output()
        .unwrap();
    assert!(output.status.success(), "{} doesn't apply", patch.display());
    Some(String::from_utf8(output.stdout).unwrap())
}

fn files(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in folder.read_dir().unwrap().map(Result::unwrap) {
        match entry.file_type().unwrap().is_dir() {
            true if entry.file_name() == "target" || entry.file_name().to_string_lossy().starts_with('.') => {}
            true => files(&entry.path(), found),
            false => found.push(entry.path()),
        }
    }
}
