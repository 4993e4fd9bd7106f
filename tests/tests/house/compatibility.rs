//! The manual says what of AWS's operations is refused, kept or different here: docs/reference/compatibility.md for ECS, a section of another
//! page for each service beside it. This holds them against the protos, and ECS's against the model's table of refusals, so
//! that neither can change without the page.
//!
//! **A page** lists operations in paragraphs that begin with `Operations:`. Its tables are of two kinds. `| refused | of | because |`
//! has members with the operations or shapes that they are of; words behind a member say which of its values are refused.
//! `| field | of | |` has a note, which begins with `Refused`, `Stored only` or `Ignored` where the member isn't obeyed.
//!
//! **Members without a row** do what they do in AWS. `tests/obeyed` lists them, an operation or shape a line, so that a new
//! member is in neither place until somebody has decided.

use std::collections::{BTreeMap, BTreeSet};

use drydock_model::refusals;
use drydock_tests::workspace;
use prost::Message as _;
use prost_types::field_descriptor_proto::Type;
use prost_types::{DescriptorProto, FileDescriptorSet};

const ECS: Book = Book { page: "docs/reference/compatibility.md", heading: None, service: "ecs" };
/// Every service whose members are told one by one.
const BOOKS: [Book; 4] = [
    ECS,
    Book { page: "docs/services/secrets.md", heading: Some("Systems Manager"), service: "ssm" },
    Book { page: "docs/services/secrets.md", heading: Some("Secrets Manager"), service: "secretsmanager" },
    Book { page: "docs/services/logs.md", heading: Some("CloudWatch Logs API"), service: "logs" },
];

/// A page, or one section of it, and the service that it is about.
#[derive(Clone, Copy)]
struct Book {
    page: &'static str,
    heading: Option<&'static str>,
    /// As its package and its file in `tests/obeyed` have it.
    service: &'static str,
}

impl Book {
    fn package(self) -> String {
        format!("drydock.{}.v1", self.service)
    }

    fn text(self) -> String {
        let page = std::fs::read_to_string(workspace::root().join(self.page)).expect(self.page);
        let Some(heading) = self.heading else { return page };
        let (_, section) = page.split_once(&format!("\n## {heading}\n")).expect(heading);
        section.split("\n## ").next().unwrap_or_default().to_owned()
    }

    /// The members that do what they do in AWS: a path from the root, and its text.
    fn obeyed(self) -> (String, String) {
        let path = format!("tests/obeyed/{}.txt", self.service);
        let text = std::fs::read_to_string(workspace::root().join(&path)).expect("a list of members");
        (path, text)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Obeyed,
    /// Stored or ignored, with all that it holds.
    Kept,
    /// Some values are refused.
    Partly,
    Refused,
}

/// What is told: operation or shape → member → (verdict, note).
#[derive(Default)]
struct Told {
    members: BTreeMap<String, BTreeMap<String, (Verdict, String)>>,
    operations: BTreeSet<String>,
}

impl Told {
    fn add(&mut self, section: &str, member: &str, verdict: Verdict, note: &str) {
        let before = self.members.entry(section.to_owned()).or_default();
        let doubled = before.insert(member.to_owned(), (verdict, note.to_owned()));
        assert!(doubled.is_none(), "{section}: {member} is told twice");
    }

    fn of(&self, section: &str, member: &str) -> Option<&(Verdict, String)> {
        self.members.get(section)?.get(member)
    }
}

fn read(book: Book) -> Told {
    let mut told = Told::default();
    let text = book.text();
    for paragraph in text.split("\n\n") {
        if let Some(list) = paragraph.trim_start().strip_prefix("Operations: ") {
            let list = list.split('.').next().unwrap_or_default();
            told.operations.extend(list.split(',').map(|name| name.trim().to_owned()));
        }
        read_table(paragraph, &mut told);
    }
    for line in book.obeyed().1.lines() {
        let (section, members) = line.split_once(": ").expect("SECTION: MEMBER, MEMBER");
        members.split(", ").for_each(|member| told.add(section, member, Verdict::Obeyed, ""));
    }
    told
}

/// Reads a paragraph, if it is one of the two tables.
fn read_table(paragraph: &str, told: &mut Told) {
    let mut rows = paragraph.lines().skip_while(|line| !line.starts_with("| ")).map(|line| {
        let cells = line.trim_start_matches('|').trim_end_matches('|').split('|');
        cells.map(str::trim).collect::<Vec<_>>()
    });
    let head = rows.next().unwrap_or_default();
    let is_refused = match head.as_slice() {
        ["refused", "of", "because"] => true,
        ["field", "of", ""] => false,
        ["refused" | "field", ..] => panic!("another table than this test reads: {head:?}"),
        _ => return,
    };
    for row in rows.skip(1) {
        let [members, sections, note] = row[..] else { panic!("not three cells: {row:?}") };
        assert!(!note.is_empty(), "{members} of {sections}: the row says nothing");
        for member in members.split(", ") {
            let (name, values) = member.trim_start_matches('`').split_once('`').expect("`MEMBER`");
            let verdict = match note.split([' ', ':', ';']).next() {
                _ if is_refused && values.is_empty() => Verdict::Refused,
                _ if is_refused => Verdict::Partly,
                Some("Refused") => Verdict::Refused,
                Some("Stored" | "Ignored") => Verdict::Kept,
                _ => Verdict::Obeyed,
            };
            sections.split(", ").for_each(|section| told.add(section, name, verdict, note));
        }
    }
}

/// Every message of a service by its name, and the operations with their requests.
type Protos = (BTreeMap<String, DescriptorProto>, BTreeMap<String, String>);

fn read_protos(book: Book) -> Protos {
    let set = FileDescriptorSet::decode(&*drydock_services::ALL.descriptors().collect::<Vec<_>>().concat())
        .expect("our own descriptors");
    let files: Vec<_> = set.file.into_iter().filter(|file| file.package() == book.package()).collect();
    let messages = files.iter().flat_map(|f| &f.message_type).map(|m| (m.name().to_owned(), m.clone())).collect();
    let methods = files.iter().flat_map(|f| &f.service).flat_map(|s| &s.method);
    let bare = |name: &str| name.rsplit('.').next().unwrap_or_default().to_owned();
    (messages, methods.map(|m| (m.name().to_owned(), bare(m.input_type()))).collect())
}

/// Section → its members: each operation with those of its request, and each shape that a member holds of which not all is
/// refused or kept.
fn expected(book: Book, told: &Told) -> BTreeMap<String, BTreeSet<String>> {
    let (messages, operations) = read_protos(book);
    let mut sections = BTreeMap::new();
    let mut open: Vec<(String, String)> = operations.into_iter().collect();
    while let Some((section, message)) = open.pop() {
        if sections.contains_key(&section) {
            continue;
        }
        let found = members(book, &messages[&message], &messages);
        let is_whole = |member: &str| {
            told.of(&section, member).is_some_and(|(verdict, _)| [Verdict::Refused, Verdict::Kept].contains(verdict))
        };
        let shapes = found.iter().filter(|(member, _)| !is_whole(member)).filter_map(|(_, shape)| shape.clone());
        open.extend(shapes.map(|shape| (shape.clone(), shape)));
        sections.insert(section, found.into_iter().map(|(name, _)| name).collect());
    }
    sections.retain(|_, members: &mut BTreeSet<String>| !members.is_empty());
    sections
}

/// Members as JSON has them, each with the shape that it holds. A list with presence stands for its element.
fn members(
    book: Book,
    message: &DescriptorProto,
    messages: &BTreeMap<String, DescriptorProto>,
) -> Vec<(String, Option<String>)> {
    let shape_of = |type_name: &str| {
        let bare = type_name.strip_prefix(&format!(".{}.", book.package()))?;
        let shape = messages.get(bare)?;
        if !bare.ends_with("List") {
            return Some(bare.to_owned());
        }
        shape.field.first()?.type_name().rsplit('.').next().map(str::to_owned)
    };
    // Those from 1000 on are none of AWS's.
    let fields = message.field.iter().filter(|field| field.number() < 1_000);
    fields
        .map(|field| {
            let shape = (field.r#type() == Type::Message).then(|| shape_of(field.type_name())).flatten();
            (field.json_name().to_owned(), shape)
        })
        .collect()
}

#[test]
fn every_member_of_every_request_is_told() {
    let wrong: Vec<String> = BOOKS.into_iter().flat_map(unlike_its_protos).collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn unlike_its_protos(book: Book) -> Vec<String> {
    let told = read(book);
    let expected = expected(book, &told);
    let mut wrong = Vec::new();
    let operations: BTreeSet<String> = read_protos(book).1.into_keys().collect();
    let unlike = operations.symmetric_difference(&told.operations);
    wrong.extend(unlike.map(|name| format!("{name}: listed without being there, or there without being listed")));
    let nothing = BTreeMap::new();
    for (section, members) in &expected {
        let rows = told.members.get(section).unwrap_or(&nothing);
        let missing = members.iter().filter(|member| !rows.contains_key(*member));
        wrong.extend(missing.map(|member| format!("{section}: nothing is said of {member}")));
        let unknown = rows.keys().filter(|row| !members.contains(*row));
        wrong.extend(unknown.map(|row| format!("{section}: {row} is no member")));
    }
    let sections = told.members.keys().filter(|section| !expected.contains_key(*section));
    wrong.extend(sections.map(|section| format!("{section}: no such operation or shape")));
    let list = book.obeyed().0;
    wrong.into_iter().map(|wrong| format!("{} and {list}: {wrong}", book.page)).collect()
}

#[test]
fn what_is_refused_is_what_the_model_refuses() {
    let told = read(ECS);
    let protos = read_protos(ECS);
    let mut wrong = Vec::new();
    let mut refused: BTreeSet<(String, String)> = BTreeSet::new();
    for row in refusals::all() {
        for candidates in places(&protos, row.operation, row.field) {
            let tells = |(section, member): &&(String, String)| {
                told.of(section, member).is_some_and(|(verdict, note)| {
                    [Verdict::Refused, Verdict::Partly].contains(verdict) && note.contains(row.reason)
                })
            };
            match candidates.iter().find(tells) {
                Some(place) => {
                    refused.insert(place.clone());
                }
                None => wrong.push(format!("{}: {}: no row says that {}", row.operation, row.field, row.reason)),
            }
        }
    }
    for (section, rows) in told.members.iter().filter(|(section, _)| protos.1.contains_key(*section)) {
        for (member, (verdict, _)) in rows {
            if *verdict == Verdict::Refused && !refused.contains(&(section.clone(), member.clone())) {
                wrong.push(format!("{section}: {member}: the row says refused, and the model doesn't refuse it"));
            }
        }
    }
    assert!(wrong.is_empty(), "{}:\n{}", ECS.page, wrong.join("\n"));
}

/// Where a refusal may stand on the page, for each of its operations: at the last member that its field names, or at one of the
/// shape which that holds.
fn places((messages, requests): &Protos, operations: &str, field: &str) -> Vec<Vec<(String, String)>> {
    let starts: Vec<(String, String)> = if field.ends_with("(of the task definition)") {
        vec![("RegisterTaskDefinition".to_owned(), requests["RegisterTaskDefinition"].clone())]
    } else if operations.ends_with("(overrides)") {
        vec![("TaskOverride".to_owned(), "TaskOverride".to_owned())]
    } else {
        operations.split(", ").map(|operation| (operation.to_owned(), requests[operation].clone())).collect()
    };
    let follow = |(mut section, mut message): (String, String)| {
        let mut found = Vec::new();
        for word in field.split([':', ' ', '.']).filter(|word| !word.is_empty()) {
            let of_message = members(ECS, &messages[&message], messages);
            let Some((name, shape)) = of_message.into_iter().find(|(name, _)| name == word) else { break };
            found = vec![(section, name)];
            let Some(shape) = shape else { break };
            let inner = members(ECS, &messages[&shape], messages);
            found.extend(inner.into_iter().map(|(name, _)| (shape.clone(), name)));
            (section, message) = (shape.clone(), shape);
        }
        found
    };
    starts.into_iter().map(follow).collect()
}

/// Prints what is told nowhere as lines for `tests/obeyed`, where it is asked to: `cargo test … -- --ignored --nocapture`.
#[test]
#[ignore = "report: a helper for whoever adds an operation: prints what is told nowhere"]
#[allow(clippy::print_stdout, reason = "its purpose")]
fn print_missing_members() {
    for book in BOOKS {
        let told = read(book);
        println!("{}:", book.obeyed().0);
        for (section, members) in expected(book, &told) {
            let missing = members.into_iter().filter(|member| told.of(&section, member).is_none());
            let missing: Vec<String> = missing.collect();
            if !missing.is_empty() {
                println!("{section}: {}", missing.join(", "));
            }
        }
    }
}
