//! The steps that all kinds of databases, snapshots and caches share.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::managed::{Server, Workload};
use drydock_kit::table::rows::set;
use drydock_kit::table::template::{items, number, text, texts};
use drydock_kit::table::{self, Answered, By, Does, Members, Operation, Records, Table, WHOLE, reads};
use drydock_kit::{Apply, AwsError, Millis, Scope, State, refused};
use drydock_model::ids;
use serde_json::{Value, json};

use crate::engines::{self, Engine};

/// The exit code of a script whose volume has no data.
pub(crate) const DATA_MISSING: i32 = 66;

/// The field of a row whose workload isn't simply named after the resource. No request has it.
pub(crate) const WORKLOAD: &str = "DrydockWorkload";

/// A kind of resources in a table.
pub(crate) struct Resource {
    pub(crate) table: fn() -> &'static Table,
    pub(crate) kind: &'static str,
    /// The field with the identifier.
    pub(crate) id: &'static str,
    /// The field that holds one resource in a response. A list has an `s` more.
    pub(crate) noun: &'static str,
    /// The field with the status.
    pub(crate) status: &'static str,
    /// The start of the names of its workloads.
    pub(crate) prefix: &'static str,
    /// The exception for a request that doesn't suit the status.
    pub(crate) wrong_state: &'static str,
    /// Adds the fields that follow from workloads and other resources.
    pub(crate) show: fn(&Records<'_>, &mut Members),
}

/// Runs a write of several steps, and undoes all of them if one is refused. The steps may change only documents and secrets.
pub(crate) fn atomically(apply: &mut Apply<'_>, write: impl FnOnce(&mut Apply<'_>) -> Answered) -> Answered {
    let before = apply.state.clone();
    write(apply).inspect_err(|_| *apply.state = before)
}

/// The operation that calls a function [`atomically`], with these constants before the entry and the request.
macro_rules! atomic {
    ($write:path $(, $first:ident)*) => {
        Does::Apply(|apply, given| crate::resource::atomically(apply, |apply| $write($(&$first,)* apply, given)))
    };
}
pub(crate) use atomic;

pub(crate) fn invalid(origin: Origin, message: impl Into<String>) -> AwsError {
    refused(origin, "InvalidParameterValue", message)
}

pub(crate) fn conflict(origin: Origin, message: impl Into<String>) -> AwsError {
    refused(origin, "InvalidParameterCombination", message)
}

pub(crate) fn is_on(members: &Members, name: &str) -> bool {
    members.get(name) == Some(&Value::Bool(true))
}

/// The identifier that a request gives, perhaps as an ARN.
pub(crate) fn identifier(given: &str) -> String {
    given.splitn(7, ':').nth(6).unwrap_or(given).to_lowercase()
}

pub(crate) fn unrecognized_filter(name: &str) -> AwsError {
    invalid(Gap, format!("Unrecognized filter name: {name:.255}"))
}

/// Refuses an identifier that can't be part of a host name.
pub(crate) fn check_identifier(field: &str, id: &str, max: usize) -> Result<(), AwsError> {
    let is_word = |word: &str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_alphanumeric());
    if id.len() <= max && id.starts_with(|first: char| first.is_ascii_alphabetic()) && id.split('-').all(is_word) {
        return Ok(());
    }
    Err(invalid(
        Aws,
        format!(
            "The parameter {field} is not a valid identifier. Identifiers must begin with a letter; must contain only ASCII letters, \
             digits, and hyphens; must not end with a hyphen or contain two consecutive hyphens; and can have {max} characters."
        ),
    ))
}

/// The part of endpoints that stands for the account and the region.
pub(crate) fn label(scope: &Scope) -> String {
    let bits = scope.account.bytes().chain(scope.region.bytes()).fold(0, |bits, byte| ids::hash(bits, byte.into()));
    format!("{:016x}", bits >> 64)
}

/// A server with its port, size and network. Without a subnet group, it is in the default VPC.
pub(crate) fn server(
    records: &Records<'_>,
    engine: &Engine,
    row: &Members,
    [class, groups]: [&str; 2],
) -> Result<Server, AwsError> {
    let port = number(row, "Port");
    if !(1_150..=65_535).contains(&port) {
        return Err(invalid(Aws, "The port must be between 1150 and 65535."));
    }
    let subnets: Vec<String> = match records.named(&records.service.kinds[0], row) {
        Ok((_, group)) => {
            items(&group.members, "Subnets").map(|one| text(one, "SubnetIdentifier").to_owned()).collect()
        }
        Err(_) => {
            let known = records.state.known_subnets(records.scope);
            known.iter().filter(|subnet| subnet.is_default).map(|subnet| subnet.id.to_string()).collect()
        }
    };
    if subnets.is_empty() {
        return Err(refused(
            Aws,
            "InvalidVPCNetworkStateFault",
            "There are no default subnets. Specify a subnet group.",
        ));
    }
    let mut security_groups: Vec<String> = texts(row.get(groups)).into_iter().map(str::to_owned).collect();
    security_groups.sort();
    Ok(Server {
        name: engine.name.to_owned(),
        environment: [("PORT".to_owned(), port.to_string())].into(),
        reserved_mib: engine.reserved_mib,
        limit_mib: engines::memory_mib(text(row, class)),
        subnets,
        security_groups,
        ..Server::default()
    })
}

/// A workload's status and its trouble, with the meanings of the scripts' exit codes.
pub(crate) fn condition<'a>(state: &State, workload: &'a Workload) -> (&'a str, Option<String>) {
    let has_parameters = workload.server.as_ref().is_some_and(|server| !server.arguments.is_empty());
    let trouble = workload.trouble(state);
    match (workload.status(state), workload.exit_code) {
        // The engines exit with 1 when they refuse a parameter.
        ("failed", 1) if has_parameters => (
            "incompatible-parameters",
            trouble.map(|text| text + " If a parameter is wrong, correct its group and then reboot."),
        ),
        (status, DATA_MISSING) => {
            let folder = if workload.source.is_empty() { &workload.volume } else { &workload.source };
            (status, Some(format!("Its data is missing from the agent's folder volumes/{folder}.")))
        }
        (status, _) => (status, trouble),
    }
}

/// Like [`condition`], with the outages that need the time or a task's report. Entries before `SCHEMA_KEPT_DATA` must not use this.
pub(crate) fn condition_at<'a>(state: &State, workload: &'a Workload, now: Millis) -> (&'a str, Option<String>) {
    let (status, trouble) = condition(state, workload);
    if workload.is_cut_off(state, now) {
        return ("failed", trouble);
    }
    let detail = if workload.has_lost_volume(state) && workload.has_local_data() {
        format!(" If the folder volumes/{} still exists, use `drydock database adopt`.", workload.volume)
    } else if workload.has_failed_adoption() {
        " Copy the whole folder, and run `drydock database adopt` again.".to_owned()
    } else if let Some(output) = workload.failing_check(state) {
        format!(" The {output}")
    } else {
        String::new()
    };
    (status, trouble.map(|text| text + &detail))
}

impl Resource {
    /// A kind of parameter or option groups, which have neither a status nor a workload.
    pub(crate) const fn group(
        table: fn() -> &'static Table,
        kind: &'static str,
        id: &'static str,
        wrong_state: &'static str,
    ) -> Self {
        Self { table, kind, id, noun: "", status: "", prefix: "", wrong_state, show: |_, _| {} }
    }

    pub(crate) fn records<'a>(&self, state: &'a State, scope: &'a Scope) -> Records<'a> {
        Records::new((self.table)(), state, scope)
    }

    /// The fields that name the resource with this identifier.
    pub(crate) fn reference(&self, id: &str) -> Members {
        set(json!({ self.id: id }))
    }

    /// The stored fields of the resource that `named` names.
    pub(crate) fn get(&self, state: &State, scope: &Scope, named: &Members) -> Answered {
        let records = self.records(state, scope);
        Ok(records.named(records.kind(self.kind), named)?.1.members)
    }

    pub(crate) fn all(&self, state: &State, scope: &Scope) -> impl Iterator<Item = Members> + use<> {
        let records = self.records(state, scope);
        records.all(records.kind(self.kind)).into_iter().map(|record| record.members)
    }

    /// Applies one of the table's plain writes, and returns the resource.
    pub(crate) fn write(&self, apply: &mut Apply<'_>, does: Does, given: Members) -> Answered {
        table::write(apply, (self.table)(), &Operation::new("", does, self.kind, WHOLE), given)
    }

    /// Sets fields, or removes those that are null, and returns the resource.
    pub(crate) fn edit(&self, apply: &mut Apply<'_>, named: &Members, mut fields: Value) -> Answered {
        fields[self.id] = json!(text(named, self.id));
        self.write(apply, Does::Change, fields.as_object().cloned().unwrap_or_default())
    }

    pub(crate) fn workload_name(&self, named: &Members) -> String {
        let own_name = named.get(WORKLOAD).and_then(Value::as_str).map(str::to_owned);
        own_name.unwrap_or_else(|| format!("{}/{}", self.prefix, identifier(text(named, self.id))))
    }

    pub(crate) fn workload(&self, state: &State, scope: &Scope, named: &Members) -> Option<Workload> {
        state.document(scope, &self.workload_name(named))
    }

    pub(crate) fn store(&self, apply: &mut Apply<'_>, named: &Members, workload: &Workload) {
        apply.put_document(apply.scope, &self.workload_name(named), workload);
    }

    /// A workload with a new volume, whose removal also removes the resource.
    pub(crate) fn with_volume(&self, apply: &mut Apply<'_>, named: &Members) -> Workload {
        let (table, id) = ((self.table)(), identifier(text(named, self.id)));
        let volume = format!("{}-{id:.63}-{:.12}", self.prefix.replace('/', "-"), apply.ids.hex32());
        // The names of automated snapshots have a colon, at which Docker would split the path.
        let volume = volume.replace(':', "-");
        Workload { volume, record: table.prefix(table.kind(self.kind)) + &id, ..Workload::default() }
    }

    /// Refuses a request unless the resource's status is allowed.
    pub(crate) fn expect(
        &self,
        apply: &Apply<'_>,
        row: &Members,
        is_allowed: impl Fn(&str) -> bool,
    ) -> Result<(), AwsError> {
        let mut shown = row.clone();
        (self.show)(&self.records(apply.state, apply.scope), &mut shown);
        match text(&shown, self.status) {
            status if is_allowed(status) => Ok(()),
            status => Err(refused(
                Aws,
                self.wrong_state,
                format!("The {} {} is in the state {status}.", self.kind, text(row, self.id)),
            )),
        }
    }

    /// The response to a write.
    pub(crate) fn response(&self, apply: &Apply<'_>, mut row: Members) -> Members {
        (self.show)(&self.records(apply.state, apply.scope), &mut row);
        set(json!({ self.noun: row }))
    }

    /// The response to a Describe operation.
    pub(crate) fn list(&self, records: &Records<'_>, given: &Members, by: &'static [By]) -> Answered {
        let operation = Operation::new("", Does::List, self.kind, r#"{ "all": ["{*}"] }"#).by(by);
        let mut request = given.clone();
        for filter in request.get_mut("Filters").and_then(Value::as_array_mut).into_iter().flatten() {
            if !by.iter().any(|known| matches!(known, By::Filter(name, _) if filter["Name"] == *name)) {
                return Err(unrecognized_filter(&drydock_kit::resources::text(&filter["Name"])));
            }
            // A filter takes ARNs as well as identifiers.
            let identifiers: Value = texts(filter.get("Values")).into_iter().map(identifier).collect();
            filter["Values"] = identifiers;
        }
        let mut response = reads::answer(records, &operation, &request)?;
        let mut all = response.remove("all").unwrap_or_default();
        for row in all.as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut) {
            (self.show)(records, row);
        }
        response.insert(format!("{}s", self.noun), all);
        Ok(response)
    }
}
