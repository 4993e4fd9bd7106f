//! The reports of templates, and the forms of the command line.

use std::path::Path;

use clap::Parser;
use drydock_check::offline::Outside;
use drydock_client::client::Client;
use drydock_client::context::Context;
use drydock_client::output::{Format, Screen};
use drydock_proto::control::{CheckResponse, Finding, FindingResource, Verdict};
use drydock_stacks::earlier::Base;
use drydock_stacks::examination::Files;
use drydock_stacks::in_memory::{Transition, Version, examine_change, examine_templates};
use drydock_stacks::templates::source::Wanted;

use super::summary::{Demand, Outcome, Summary};
use super::{Arguments, formats, sarif};

const SHOP: &str = include_str!("../../../controller/check/tests/shop.yaml");

#[derive(Parser)]
struct Line {
    #[command(flatten)]
    arguments: Arguments,
}

fn parse(words: &[&str]) -> Result<Arguments, clap::Error> {
    Line::try_parse_from(["check"].iter().chain(words)).map(|line| line.arguments)
}

fn wanted(file: &Path) -> Wanted {
    let client = Client::new("127.0.0.1:1", false).unwrap();
    let screen = Screen::of_process(Format::Table);
    let context = Context { client, screen, cluster: "default".into(), cluster_is_named: false };
    Wanted::new(context, "app".into(), file).unwrap()
}

fn examine(template: &str, account: Option<&str>) -> CheckResponse {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("stack.yaml");
    std::fs::write(&file, template).unwrap();
    examine_templates(&[wanted(&file)], account, None, &Outside::default()).unwrap()
}

fn text(response: &CheckResponse) -> String {
    formats::text(Summary { response, demand: Demand::Nothing }, false).join("\n")
}

/// Whether the check fails without a demand, with paths, and with `--fail-on incomplete`.
fn fails(response: &CheckResponse) -> [bool; 3] {
    [Demand::Nothing, Demand::AnyService, Demand::AllServices].map(|demand| Summary { response, demand }.fails(&[]))
}

fn in_unknown_subnets() -> String {
    let parameters = "Parameters: { Subnets: { Type: 'List<AWS::EC2::Subnet::Id>' } }\n";
    format!("{parameters}{}", SHOP.replace("Subnets: [!Ref Private]", "Subnets: !Ref Subnets"))
}

#[test]
fn a_pass_says_what_was_judged_and_assumed() {
    let response = examine(SHOP, None);
    let text = text(&response);
    assert!(text.contains("the region us-east-1 and the account "), "{text}");
    let last = text.lines().last().unwrap();
    assert!(last.starts_with("PASSED") && last.ends_with("permissions and network of 1 service."), "{text}");
    assert_eq!(fails(&response), [false; 3]);
}

#[test]
fn an_undecided_network_makes_the_check_incomplete() {
    let response = examine(&in_unknown_subnets(), None);
    let text = text(&response);
    assert_eq!(text.matches("- the parameter Subnets, for the network of service web").count(), 1, "{text}");
    assert_eq!(text.matches("unknown-network: subnet").count(), 1, "{text}");
    assert!(text.contains("INCOMPLETE") && text.ends_with("the permissions of 1 and the network of 0."), "{text}");
    assert_eq!(fails(&response), [false, false, true]);

    let junit = |demand| formats::junit(Summary { response: &response, demand });
    assert!(
        junit(Demand::Nothing).contains("failures=\"0\"") && junit(Demand::Nothing).contains("the parameter Subnets")
    );
    assert!(junit(Demand::AllServices).contains("failures=\"1\""));
}

#[test]
fn a_check_that_has_judged_no_service_is_no_success() {
    let nested =
        "Resources: { App: { Type: AWS::CloudFormation::Stack, Properties: { TemplateURL: 'https://a.example/b' } } }";
    let response = examine(nested, None);
    assert!(text(&response).contains("- the template of the nested stack App"), "{}", text(&response));
    assert_eq!(Summary { response: &response, demand: Demand::Nothing }.outcome(), Outcome::Incomplete);
    assert_eq!(fails(&response), [false, true, true]);

    let queue = examine("Resources: { Queue: { Type: AWS::SQS::Queue } }", None);
    assert!(text(&queue).contains("PASSED") && text(&queue).ends_with("Found no ECS service to judge."));
    assert_eq!(fails(&queue), [false, true, true]);
    assert_eq!(fails(&CheckResponse::default()), [false, true, true]);
}

#[test]
fn a_guessed_account_decides_no_failure() {
    let template = "
Conditions:
  Dev: !Equals [!Ref AWS::AccountId, '111111111111']
  Live: !Equals [!Ref AWS::AccountId, '222222222222']
Resources:
  A: { Type: AWS::SQS::Queue, Condition: Dev }
  B: { Type: AWS::SQS::Queue, Condition: Live }
  Name: { Type: AWS::SSM::Parameter, Properties: { Type: String, Value: !If [Dev, !Ref A, !Ref B] } }
";
    assert!(!fails(&examine(template, None))[0]);
    assert!(fails(&examine(template, Some("333333333333")))[0]);

    let range =
        |range: &str| format!("{template}  Vpc: {{ Type: AWS::EC2::VPC, Properties: {{ CidrBlock: {range} }} }}");
    let wrong_in_live = range("!If [Dev, 10.0.0.0/16, 10.0.0.0/8]");
    let guessed = examine(&wrong_in_live, None);
    assert!(!fails(&guessed)[0] && text(&guessed).contains("--account-id"), "{}", text(&guessed));
    assert!(fails(&examine(&wrong_in_live, Some("222222222222")))[0]);
    assert!(fails(&examine(&range("10.0.0.0/8"), None))[0]);
}

#[test]
fn every_result_in_sarif_is_an_alert_with_a_file() {
    let finding = |name: &str, verdict: Verdict, file: &str| Finding {
        name: name.into(),
        verdict: verdict.into(),
        resource: Some(FindingResource { file: file.into(), line: 7, ..FindingResource::default() }),
        ..Finding::default()
    };
    let findings = vec![
        finding("no-route", Verdict::WouldFailOnAws, "infra/vpc.tf"),
        finding("missing-image", Verdict::Hint, ""),
        finding("unknown-role", Verdict::NotChecked, "a.tf"),
        Finding { dismissed: true, ..finding("key-policy", Verdict::FailingHere, "a.tf") },
    ];
    let response = CheckResponse { findings, ..CheckResponse::default() };
    let report = sarif::document(Summary { response: &response, demand: Demand::Nothing }, Path::new("./drydock.yaml"));
    let run = &report["runs"][0];
    let places = run["results"].as_array().unwrap().iter().map(|result| &result["locations"][0]["physicalLocation"]);
    let places: Vec<String> =
        places.map(|place| format!("{}:{}", place["artifactLocation"]["uri"], place["region"]["startLine"])).collect();
    assert_eq!(places, ["\"infra/vpc.tf\":7", "\"drydock.yaml\":1"]);
    assert!(run["invocations"].to_string().contains("Not checked: unknown-role"));
    assert_eq!(run["properties"]["outcome"], "FAILED");
}

#[test]
fn a_folder_is_represented_by_the_file_of_its_stack() {
    let folder = tempfile::tempdir().unwrap();
    for name in ["LICENSE", "README.md", "vpc.tf", "main.tf", "drydock.yaml"] {
        std::fs::write(folder.path().join(name), "").unwrap();
        assert_eq!(sarif::fallback_file(Some(folder.path())), folder.path().join(name));
    }
}

#[test]
fn the_option_for_a_file_is_a_path_unless_it_names_a_stream() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("stack.yaml");
    std::fs::write(&file, SHOP).unwrap();
    for (path, is_project) in [(file.to_str().unwrap(), true), ("/dev/stdin", false), ("/dev/fd/63", false)] {
        let arguments = parse(&["-f", path, "-p", "A=b"]).unwrap();
        assert_eq!(matches!(arguments.files().unwrap(), Files::Project(_)), is_project, "{path}");
    }
    let arguments = parse(&["infra", "app", "-p", "A=b", "--account-id", "111111111111"]).unwrap();
    assert_eq!((arguments.paths().len(), arguments.is_offline(), arguments.demand()), (2, true, Demand::AnyService));
    assert!(parse(&["path", "web", "internet:443"]).unwrap().paths().is_empty());
    assert_eq!(parse(&["--fail-on", "incomplete"]).unwrap().demand(), Demand::AllServices);
    for wrong in [&["infra", "-f", "a.yaml"][..], &["infra", "--service", "web"], &["--account-id", "12"]] {
        assert!(parse(wrong).is_err(), "{wrong:?}");
    }
}

#[test]
fn a_check_of_files_says_nothing_about_a_local_cluster() {
    let response =
        examine("Resources: { Files: { Type: AWS::EFS::FileSystem, Properties: { Encrypted: true } } }", None);
    assert!(text(&response).contains("stored-only"), "{}", text(&response));
    assert!(text(&formats::about_aws(&response)).contains("no findings"));
}

#[test]
fn only_the_nested_templates_with_urls_count_as_matched() {
    let folder = tempfile::tempdir().unwrap();
    let parent = "Resources:
  A: {Type: AWS::CloudFormation::Stack, Properties: {TemplateURL: a.yaml}}
  B: {Type: AWS::CloudFormation::Stack, Properties: {TemplateURL: !Sub 'https://${AWS::Region}/team/b.yaml'}}
  C: {Type: AWS::CloudFormation::Stack, Properties: {TemplateURL: 'https://s3.amazonaws.com/team/c.yaml'}}";
    for (name, text) in [("parent.yaml", parent), ("a.yaml", SHOP), ("b.yaml", SHOP), ("c.yaml", SHOP)] {
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    let wanted = wanted(&folder.path().join("parent.yaml"));
    assert_eq!(wanted.matched_files(), ["b.yaml", "c.yaml"]);
}

fn examine_update(earlier: &str, current: &str) -> CheckResponse {
    let folder = tempfile::tempdir().unwrap();
    let files = [("earlier.yaml", earlier), ("stack.yaml", current)].map(|(name, template)| {
        std::fs::write(folder.path().join(name), template).unwrap();
        folder.path().join(name)
    });
    let base = Base::open(files[0].to_str().unwrap(), &files[1..]).unwrap();
    let (stacks, outside) = (files.each_ref().map(|file| [wanted(file)]), &Outside::default());
    let mut transition = Transition::default();
    let versions = stacks.each_ref().map(|stacks| Version { stacks, outside });
    let mut response = examine_change(versions, None, None, &base, &mut transition).unwrap();
    transition.conclude("main", &mut response);
    response
}

#[test]
fn a_repository_is_only_empty_for_certain_if_the_update_creates_it() {
    let with_repository = SHOP.replace("  Logs: {", "  Images: { Type: AWS::ECR::Repository }\n  Logs: {");
    let in_use = with_repository
        .replace("${AWS::AccountId}.dkr.ecr.${AWS::Region}.amazonaws.com/web", "${Images.RepositoryUri}");
    for (earlier, expected) in [(SHOP, Verdict::WouldFailOnAws), (&with_repository, Verdict::Hint)] {
        let found = examine_update(earlier, &in_use).findings;
        let found: Vec<_> = found.iter().map(|finding| (finding.name.as_str(), finding.verdict())).collect();
        assert_eq!(found, [("missing-image", expected)]);
    }
}
