//! A check reads a file of parameters as its own tool does.

use crate::fake::{Ran, command};

const TEMPLATE: &str = "
Parameters: { Cpu: { Type: String, Default: '256' }, Memory: { Type: String, Default: '512' } }
Resources:
  Web:
    Type: AWS::ECS::TaskDefinition
    Properties:
      Cpu: !Ref Cpu
      Memory: !Ref Memory
      NetworkMode: awsvpc
      RequiresCompatibilities: [FARGATE]
      ContainerDefinitions: [{ Name: web, Image: nginx }]
";

#[test]
fn comments_and_line_ends_are_no_part_of_a_value_and_an_empty_file_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("stack.yaml"), TEMPLATE).unwrap();
    let codes = ["Memory=1024 # note\n", "Cpu=512\rMemory=1024\r", "Memory=1000\n", ""].map(|text| {
        std::fs::write(folder.path().join("dev.params"), text).unwrap();
        let mut check = command(&["check", "-f", "stack.yaml", "--parameter-file", "dev.params"]);
        let ran = Ran::of(check.current_dir(folder.path()).output().unwrap());
        (ran.code, ran.out.contains("FAILED"))
    });
    // The template has no service, so even a correct one is incomplete.
    assert_eq!(codes, [(4, false), (4, false), (4, true), (2, false)]);
}
