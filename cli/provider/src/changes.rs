//! Reads, plans and changes resources. A resource that fails through no fault of the stack becomes a placeholder: Terraform gets its
//! planned state with invented attributes, and carries on.

use std::collections::BTreeSet;
use std::fs::{File, TryLockError};
use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use drydock_stand_ins::{DOMAIN, is_placeholder};
use prost::Message as _;
use rmpv::Value;

use crate::delays;
use crate::journal::{self, Event};
use crate::literals::{parents, restore};
use crate::note::{Blame, Note};
use crate::order::names_of;
use crate::protocol::{
    ApplyRequest, ApplyResponse, AttributePath, Diagnostic, PlanRequest, PlanResponse, ReadRequest, ReadResponse,
    errors_in,
};
use crate::proxy::Instance;
use crate::refusals::{Circumstances, Refusal};
use crate::values::{decode, encode, fields, fields_mut, is_unknown, text, texts};

/// Whether a text looks like the id of a resource that a person can't have chosen.
fn is_generated_id(text: &str) -> bool {
    let is_digits =
        |digits: &str| matches!(digits.len(), 8 | 17) && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    text.rsplit_once('-').is_some_and(|(_, digits)| is_digits(digits))
}

const IDS_THAT_ARE_NAMES: [&str; 4] =
    ["aws_cloudwatch_log_group", "aws_iam_role", "aws_s3_bucket", "aws_ssm_parameter"];
/// The types that start tasks at once.
const STARTERS: [&str; 3] = ["aws_ecs_express_gateway_service", "aws_ecs_service", "aws_ecs_task_set"];
const BUILD_POLL: Duration = Duration::from_millis(100);

/// Returns whether the images were built. The lock ends with the build or with its process, and Terraform's run has a time limit.
async fn await_build(lock: &Path) -> io::Result<bool> {
    let file = File::options().create(true).append(true).open(lock)?;
    loop {
        match file.try_lock_shared() {
            Err(TryLockError::WouldBlock) => tokio::time::sleep(BUILD_POLL).await,
            result => return result.map_err(io::Error::from).and_then(|()| Ok(file.metadata()?.len() == 0)),
        }
    }
}

/// The arguments whose whole values are invented texts.
fn invented_arguments(object: &Value) -> Vec<&str> {
    let is_invented = |text: &str| is_placeholder(text) && !text.starts_with("arn:") && !text.contains(['{', '[']);
    fields(object).filter(|(_, value)| value.as_str().is_some_and(is_invented)).map(|(name, _)| name).collect()
}

impl Instance {
    pub(crate) async fn read(&self, message: Bytes) -> io::Result<ReadResponse> {
        let mut request = ReadRequest::decode(message)?;
        let unchanged = ReadResponse {
            state: Some(request.state.clone()),
            private: request.private.clone(),
            identity: request.identity.clone(),
            ..ReadResponse::default()
        };
        let note = Note::of(&request.private);
        if self.proxy.settings.retries_placeholders && note.as_ref().is_some_and(Note::is_worth_a_retry) {
            return Ok(ReadResponse { state: Some(encode(&Value::Nil)?), ..ReadResponse::default() });
        }
        if note.as_ref().is_some_and(|note| !note.exists) {
            self.note_absence(&request.type_name, &decode(Some(&request.state))?).await;
            return Ok(unchanged);
        }
        let prior = decode(Some(&request.state))?;
        let sent = self.proxy.literals.replaced(&prior).await;
        request.state = encode(&sent)?;
        if note.is_some() {
            request.private.clear();
        }
        let mut response: ReadResponse = self.plugin.ask("ReadResource", &request).await?;
        if note.is_some() {
            if errors_in(&response.diagnostics).is_some() {
                return Ok(unchanged);
            }
            response.private = unchanged.private;
        }
        let mut state = decode(response.state.as_ref())?;
        restore(&mut state, &prior, &sent);
        self.remember(&state).await;
        response.state = Some(encode(&state)?);
        Ok(response)
    }

    pub(crate) async fn plan(&self, message: Bytes) -> io::Result<Bytes> {
        let mut request = PlanRequest::decode(message.clone())?;
        let (prior, proposed) = (decode(Some(&request.prior))?, decode(Some(&request.proposed))?);
        self.expect(&request.type_name, &proposed, prior.is_nil()).await;
        let Some(note) = Note::of(&request.private) else {
            let response = self.plugin.call("PlanResourceChange", &message).await?;
            self.record_plan(&request.type_name, &prior, &PlanResponse::decode(response.clone())?)?;
            return Ok(response);
        };
        request.private.clear();
        let mut response: PlanResponse = self.plugin.ask("PlanResourceChange", &request).await?;
        self.record_plan(&request.type_name, &prior, &response)?;
        // A replacement's creation is planned from nothing, and is a new attempt.
        if !prior.is_nil() {
            response.private = note.to_private();
        }
        if !note.exists {
            // The provider can't update what doesn't exist.
            let planned = decode(response.planned.as_ref())?;
            let changed = fields(&planned).filter(|(name, value)| prior[*name] != **value);
            response.requires_replace = changed.map(|(name, _)| AttributePath::of(name)).collect();
        }
        Ok(response.encode_to_vec().into())
    }

    pub(crate) async fn apply(&self, message: Bytes) -> io::Result<ApplyResponse> {
        let request = ApplyRequest::decode(message)?;
        let (type_name, planned) = (request.type_name.clone(), decode(Some(&request.planned))?);
        self.await_earlier_settings(&type_name, &planned).await;
        let response = self.change(request.clone()).await;
        self.settle(&type_name, &planned).await;
        let response = response?;
        self.record_change(&request, &response)?;
        Ok(response)
    }

    fn record_plan(&self, type_name: &str, prior: &Value, response: &PlanResponse) -> io::Result<()> {
        let Some(file) = &self.proxy.settings.journal else { return Ok(()) };
        let planned = decode(response.planned.as_ref())?;
        // The provider also lists the id, and attributes that haven't changed.
        let names = response.requires_replace.iter().filter_map(AttributePath::name);
        let causes: BTreeSet<&str> = names.filter(|name| *name != "id" && prior[*name] != planned[*name]).collect();
        if causes.is_empty() {
            return Ok(());
        }
        let is_open = causes.iter().any(|name| is_unknown(&planned[*name]));
        let causes = causes.into_iter().map(str::to_owned).collect();
        journal::append(file, type_name, prior, &Event::Outdated { causes, is_open })
    }

    fn record_change(&self, request: &ApplyRequest, response: &ApplyResponse) -> io::Result<()> {
        let Some(file) = &self.proxy.settings.journal else { return Ok(()) };
        let (state, event) = if decode(Some(&request.planned))?.is_nil() {
            // A placeholder passes its own note on.
            let refusal = Note::of(&response.private).filter(|note| Note::of(&request.private).as_ref() != Some(note));
            (Some(&request.prior), Event::Deleted(refusal))
        } else {
            (response.state.as_ref(), Event::Configured(journal::arguments(&decode(Some(&request.config))?)))
        };
        journal::append(file, &request.type_name, &decode(state)?, &event)
    }

    async fn change(&self, mut request: ApplyRequest) -> io::Result<ApplyResponse> {
        let prior = decode(Some(&request.prior))?;
        let planned = decode(Some(&request.planned))?;
        if let Some(note) = Note::of(&request.private) {
            if !note.exists {
                return self.placeholder(&request.type_name, planned, &Value::Nil, &note).await;
            }
            request.private.clear();
        }
        let is_starter = STARTERS.contains(&&*request.type_name) && !planned.is_nil();
        if is_starter && !await_build(&self.proxy.settings.build_lock).await? {
            // Its tasks would pull the image that the stack names.
            let diagnostics = vec![Diagnostic::error("The project's images weren't built".to_owned())];
            return Ok(ApplyResponse { state: Some(request.prior), diagnostics, ..ApplyResponse::default() });
        }
        if let Err(failure) = self.supply_references(&request.type_name, &planned).await {
            let diagnostics = vec![Diagnostic::error(format!("Drydock can't create a stand-in: {failure}"))];
            return Ok(ApplyResponse { state: Some(request.prior), diagnostics, ..ApplyResponse::default() });
        }
        if prior.is_nil()
            && let Some(stand_in) = self.namesake(&request.type_name, &planned).await
        {
            let message = "The stack looks it up before it creates it, so a stand-in has its name".to_owned();
            return self
                .placeholder(
                    &request.type_name,
                    planned,
                    &stand_in,
                    &Note { blame: Blame::Unknown, message, exists: false },
                )
                .await;
        }
        let literals = &self.proxy.literals;
        let mut sent = literals.replaced(&planned).await;
        delays::skip_wait(&request.type_name, &mut sent);
        request.private = delays::shortened(&request.type_name, &request.private).unwrap_or(request.private);
        request.planned = encode(&sent)?;
        request.prior = encode(&literals.replaced(&prior).await)?;
        request.config = encode(&literals.replaced(&decode(Some(&request.config))?).await)?;

        let subject = if planned.is_nil() { &prior } else { &sent };
        let (mut response, mut refusal) = self.attempt(&request).await?;
        if let Some(error) = errors_in(&response.diagnostics)
            && (decode(response.state.as_ref())?.is_nil() || (planned.is_nil() && self.proxy.settings.is_check))
            && self.blame(&request.type_name, subject, &error, refusal.as_ref()).await == Blame::Stack
        {
            self.await_all_others().await;
            (response, refusal) = self.attempt(&request).await?;
        }
        if refusal.is_some()
            && let Some(response) = self.without_unlinked_groups(request.clone(), &planned).await?
        {
            return Ok(response);
        }
        let mut state = decode(response.state.as_ref())?;
        restore(&mut state, &planned, &sent);
        self.remember(&state).await;
        response.state = Some(encode(&state)?);
        let Some(error) = errors_in(&response.diagnostics) else { return Ok(response) };

        let blame = self.blame(&request.type_name, subject, &error, refusal.as_ref()).await;
        let message = refusal.and_then(|refusal| refusal.message).unwrap_or_else(|| error.clone());
        let exists = text(&state, "id").or(text(&state, "arn")).is_some();
        // Only the caller knows which of a new resource's values are guesses, so it decides whether a refusal is an error.
        let is_noted =
            matches!(blame, Blame::Gap | Blame::Unknown) || (prior.is_nil() && (!exists || blame == Blame::Provider));
        if !is_noted && !self.proxy.settings.is_check {
            if !error.contains(&message) {
                // The relay has kept the message from the provider, to end its retries.
                response.diagnostics = vec![Diagnostic::error(message)];
            }
            return Ok(response);
        }
        let note = Note { blame, message, exists };
        if let Some(response) = self.bare_service(request.clone(), &planned, &note).await? {
            return Ok(response);
        }
        self.placeholder(&request.type_name, planned, &state, &note).await
    }

    /// The id and the ARN of the stand-in that has the name and the kind of a new resource.
    async fn namesake(&self, type_name: &str, planned: &Value) -> Option<Value> {
        let name = names_of(type_name, planned).next()?;
        let is_lookup = |source: &str| source.contains(&format!("data.{type_name}."));
        let inventions = self.proxy.surroundings.inventions().await;
        let found = inventions.iter().find(|one| is_lookup(&one.source) && one.ids.iter().any(|id| id == name))?;
        let arn = found.ids.iter().find(|id| id.starts_with("arn:") && id.contains(name.trim_start_matches('/')))?;
        let id = if IDS_THAT_ARE_NAMES.contains(&type_name) { name } else { found.value.as_str()? };
        Some(Value::Map(vec![("arn".into(), arn.as_str().into()), ("id".into(), id.into())]))
    }

    async fn blame(&self, type_name: &str, object: &Value, error: &str, refusal: Option<&Refusal>) -> Blame {
        let inventions = self.proxy.surroundings.inventions().await;
        let given = texts(object);
        let extends_saved_network = self.extends_saved_network(type_name, object).await;
        let stack = self.proxy.stack.lock().await;
        let all_stand_ins = inventions.iter().flat_map(|invention| &invention.ids).chain(&stack.invented);
        let stand_ins: Vec<&str> = all_stand_ins.map(String::as_str).filter(|id| given.contains(id)).collect();
        let own = &stack.own;
        let is_unknown = |text: &&str| {
            is_placeholder(text) || text.contains(DOMAIN) || (is_generated_id(text) && !own.contains(*text))
        };
        Circumstances {
            error,
            refusal,
            own,
            has_unknowns: !stand_ins.is_empty() || given.iter().any(is_unknown),
            has_invented_name: names_of(type_name, object)
                .any(|name| is_placeholder(name) || stand_ins.contains(&name)),
            has_outside_parent: extends_saved_network || parents(type_name, object).any(|name| !own.contains(name)),
            invented_arguments: invented_arguments(object),
            stand_ins,
        }
        .blame()
    }

    /// The response for a resource that has its planned state. `partial` has the attributes that the provider did get.
    pub(crate) async fn placeholder(
        &self,
        type_name: &str,
        planned: Value,
        partial: &Value,
        note: &Note,
    ) -> io::Result<ApplyResponse> {
        let mut state = planned.clone();
        for (name, value) in fields_mut(&mut state) {
            if is_unknown(value) && !partial[name].is_nil() && partial[name].as_str() != Some("") {
                *value = partial[name].clone();
            }
        }
        let schema = self.proxy.plugins.resource_schema(type_name).await?;
        self.inventor(type_name, &planned).complete(&mut state, &schema.attributes);
        self.note_absence(type_name, &state).await;
        // An address can't have a placeholder's mark.
        let new =
            fields(&state).filter(|(name, _)| is_unknown(&planned[*name])).filter_map(|(_, value)| value.as_str());
        let addresses = new.filter(|text| text.parse::<IpAddr>().is_ok()).map(str::to_owned);
        self.proxy.stack.lock().await.invented.extend(addresses);
        Ok(ApplyResponse {
            state: Some(encode(&state)?),
            private: note.to_private(),
            is_legacy: true,
            ..ApplyResponse::default()
        })
    }

    pub(crate) async fn remember(&self, state: &Value) {
        let ids = ["id", "arn"].into_iter().filter_map(|name| text(state, name));
        self.proxy.stack.lock().await.own.extend(ids.map(str::to_owned));
    }
}
