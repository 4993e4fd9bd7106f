//! Event source mappings, which connect a queue or a stream to a function. The leader reads them, as [`crate::batches`] and
//! [`crate::streams`] say.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::pattern::Pattern;
use drydock_kit::table::{read_by_name, template};
use drydock_kit::{Apply, AwsError, Document, Keys, Query, SCHEMA_KEPT_DATA, Scope, State, timestamp};
use drydock_model::arn::partition;
use serde_json::json;

use crate::configuration::{check_range, refuse_unsupported};
use crate::names::Name;
use crate::proto::lambda::{
    CreateEventSourceMappingRequest, DeleteEventSourceMappingRequest, EventSourceMappingConfiguration as Configuration,
    GetEventSourceMappingRequest, ListEventSourceMappingsRequest, ListEventSourceMappingsResponse,
    UpdateEventSourceMappingRequest,
};
use crate::proto::state::{LambdaMapping, LambdaProgress};
use crate::{Target, conflict, invalid, not_found, settings, streams, versions};

/// The batch size of a mapping of a queue that was given none.
pub(crate) const QUEUE_BATCH_SIZE: i32 = 10;
pub(crate) const ENABLED: &str = "Enabled";
/// Mappings of a region. Each holds a long poll on the leader, so more are refused.
const MAPPINGS_MAX: usize = 1_000;
/// Filters of a mapping, and the bytes of each. More are refused.
const FILTERS_MAX: usize = 10;
const PATTERN_BYTES_MAX: usize = 4_096;

impl Document for LambdaMapping {
    const KIND: &'static str = "lambda:mapping";
    const KEYS: Option<Keys<Self>> =
        Some(|mapping| mapping.configuration.iter().map(|own| own.event_source_arn().to_owned()).collect());
}

/// The UUID in the ARN of a mapping.
pub(crate) fn uuid_in(arn: &str) -> Option<&str> {
    arn.split_once(":event-source-mapping:").map(|(_, uuid)| uuid)
}

pub(crate) fn find(state: &State, scope: &Scope, uuid: &str) -> Result<LambdaMapping, AwsError> {
    state
        .document(scope, uuid)
        .ok_or_else(|| not_found(Origin::missing(&uuid), "The resource you requested does not exist."))
}

/// The visibility timeout of the queue with this ARN, in seconds. `None` if the region has no such queue.
pub(crate) fn visibility_of(state: &State, scope: &Scope, arn: &str) -> Option<u32> {
    let request = json!({ "QueueUrl": arn.rsplit(':').next(), "AttributeNames": ["QueueArn", "VisibilityTimeout"] });
    let queue = read_by_name(&Query::new(state, scope), "sqs", "GetQueueAttributes", &request.to_string()).ok()?;
    let seconds = template::text(&queue, "Attributes.VisibilityTimeout").parse().ok();
    seconds.filter(|_| template::text(&queue, "Attributes.QueueArn") == arn)
}

/// Why an enabled mapping does nothing, in the form of AWS's LastProcessingResult.
pub(crate) fn problem(state: &State, scope: &Scope, own: &Configuration) -> Option<String> {
    let why = match Target::find(state, scope, own.function_arn(), None, 0.0).and_then(|target| target.check_state()) {
        _ if own.state() != ENABLED => return None,
        Err(error) => error.message,
        Ok(()) if streams::exists(state, scope, own.event_source_arn()) => return None,
        Ok(()) if own.reads_stream() => "The stream does not exist.".to_owned(),
        Ok(()) if visibility_of(state, scope, own.event_source_arn()).is_some() => return None,
        Ok(()) => "The queue does not exist.".to_owned(),
    };
    Some(format!("PROBLEM: {why}"))
}

fn with_problem(query: &Query<'_>, own: Configuration) -> Configuration {
    let problem = problem(query.state, query.scope, &own);
    Configuration { last_processing_result: streams::last_result(query.state, query.scope, &own, problem), ..own }
}

impl Configuration {
    fn reads_stream(&self) -> bool {
        streams::stream_of(self.event_source_arn()).is_some()
    }

    /// The response to a write. It has AWS's `passing_state`, although the mapping is ready.
    fn written(mut self, apply: &Apply<'_>, passing_state: &str) -> Self {
        self.last_processing_result = streams::last_result(apply.state, apply.scope, &self, None);
        if drydock_kit::fidelity::has_aws_results(apply.state) {
            self.state = Some(passing_state.to_owned());
        }
        self
    }
}

/// Refuses the fields of other sources. The first list has the fields of streams, and the second has those of brokers.
macro_rules! refuse_streams {
    ($request:expr, $is_stream:expr; $($field:ident)*; $($broker:ident)*) => {
        let is_for_brokers = $($request.$broker.is_some() ||)* !$request.source_access_configurations.is_empty();
        if $is_stream && is_for_brokers {
            return Err(invalid(Gap, "The request has a field for brokers, which isn't supported for a stream."));
        }
        if !$is_stream && ($($request.$field.is_some() ||)* is_for_brokers) {
            return Err(invalid(Gap, "The request has a field for streams or brokers, which isn't supported for an SQS queue."));
        }
    };
}

fn check_batches(own: &Configuration) -> Result<(), AwsError> {
    let (size, window) = (own.batch_size(), own.maximum_batching_window_in_seconds());
    check_range("batchSize", size, &(1..=10_000))?;
    check_range("maximumBatchingWindowInSeconds", window, &(0..=300))?;
    let concurrency = own.scaling_config.and_then(|scaling| scaling.maximum_concurrency);
    check_range("scalingConfig.maximumConcurrency", concurrency.unwrap_or(2), &(2..=1_000))?;
    let is_fifo = !own.reads_stream() && own.event_source_arn().ends_with(".fifo");
    let filters = own.filter_criteria.clone().unwrap_or_default();
    refuse_unsupported(&[
        (is_fifo && window > 0, Aws, "Batching window is not supported for FIFO queues"),
        (is_fifo && size > 10, Aws, "Maximum batch size for FIFO queues is 10"),
        (
            size > 10 && window == 0 && !own.reads_stream(),
            Aws,
            "Maximum batch window in seconds must be greater than 0 if maximum batch size is greater than 10",
        ),
        (filters.filters.len() > FILTERS_MAX, Origin::Quota, "A mapping can have at most 10 filters."),
        (
            filters.filters.iter().any(|one| one.pattern().len() > PATTERN_BYTES_MAX),
            Aws,
            "A filter can have at most 4096 bytes.",
        ),
    ])?;
    let wrong = filters.filters.iter().find_map(|filter| Pattern::parse(filter.pattern()).err());
    wrong.map_or(Ok(()), |why| Err(invalid(Aws, format!("Invalid filter pattern definition. {why}"))))
}

fn check_queue(apply: &Apply<'_>, queue: &str, timeout: i32) -> Result<(), AwsError> {
    let visibility = visibility_of(apply.state, apply.scope, queue).ok_or_else(|| {
        invalid(Origin::missing(&queue), format!("The queue {queue:.256} does not exist in the function's region."))
    })?;
    if visibility < timeout.unsigned_abs() {
        return Err(invalid(
            Aws,
            format!("Queue visibility timeout: {visibility} seconds is less than Function timeout: {timeout} seconds"),
        ));
    }
    Ok(())
}

fn store(apply: &mut Apply<'_>, mut mapping: LambdaMapping, enabled: bool) -> Result<Configuration, AwsError> {
    let own = mapping.configuration.get_or_insert_default();
    own.filter_criteria.take_if(|criteria| criteria.filters.is_empty());
    own.scaling_config.take_if(|scaling| scaling.maximum_concurrency.is_none());
    check_batches(own)?;
    if own.reads_stream() {
        streams::settings::check(own)?;
    }
    let (queue, function) = (own.event_source_arn(), own.function_arn());
    // A mapping whose queue or function is gone can still be disabled.
    if enabled || apply.state.document::<LambdaMapping>(apply.scope, own.uuid()).is_none() {
        let version = Name::parse(apply.scope, function, None)?.version(apply.state);
        let timeout = version
            .map_err(|_| invalid(Origin::missing(&function), "Function does not exist"))?
            .configuration
            .unwrap_or_default()
            .timeout();
        if own.reads_stream() {
            streams::settings::check_source(&Query::new(apply.state, apply.scope), queue)?;
        } else {
            check_queue(apply, queue, timeout)?;
        }
    }
    let others = apply.state.documents_by::<LambdaMapping>(apply.scope, queue);
    let mut others = others.into_iter().filter_map(|(_, other)| other.configuration);
    if let Some(other) = others.find(|other| other.uuid != own.uuid && other.function_arn() == function) {
        let name = function
            .split_once(":function:")
            .filter(|_| apply.schema >= SCHEMA_KEPT_DATA)
            .map_or(function, |(_, name)| name);
        let pair = format!("arn (\" {queue} \") and function (\" {name} \")");
        let subject = match own.reads_stream() {
            true => format!("The event source {pair} provided mapping"),
            false => format!("An event source mapping with SQS {pair}"),
        };
        let uuid = other.uuid();
        return Err(conflict(format!(
            "{subject} already exists. Please update or delete the existing mapping with UUID {uuid}"
        )));
    }
    own.state = Some(if enabled { ENABLED } else { "Disabled" }.to_owned());
    own.state_transition_reason = Some(if own.reads_stream() { "User action" } else { "USER_INITIATED" }.to_owned());
    own.last_modified = Some(timestamp(apply.now));
    let stored = own.clone();
    apply.put_document(apply.scope, stored.uuid(), &mapping);
    Ok(stored)
}

pub(crate) fn create_event_source_mapping(
    apply: &mut Apply<'_>,
    request: &CreateEventSourceMappingRequest,
) -> Result<Configuration, AwsError> {
    let has_streams = apply.schema >= SCHEMA_KEPT_DATA;
    let is_stream = has_streams && streams::stream_of(request.event_source_arn()).is_some();
    if !is_stream && request.event_source_arn().split(':').nth(2) != Some("sqs") {
        return Err(invalid(
            Gap,
            if has_streams {
                "Drydock supports only SQS, Kinesis and DynamoDB as event sources. Read a broker with an ECS service."
            } else {
                "Drydock supports only SQS queues as event sources. Read a stream or a broker with an ECS service."
            },
        ));
    }
    refuse_streams!(request, is_stream; starting_position starting_position_timestamp parallelization_factor destination_config
        maximum_record_age_in_seconds bisect_batch_on_function_error maximum_retry_attempts tumbling_window_in_seconds;
        self_managed_event_source amazon_managed_kafka_event_source_config self_managed_kafka_event_source_config
        document_db_event_source_config logging_config);
    settings::check_tags(&request.tags)?;
    if apply.state.count_documents::<LambdaMapping>(apply.scope, "") >= MAPPINGS_MAX {
        return Err(invalid(
            Gap,
            format!("A region can have at most {MAPPINGS_MAX} event source mappings in Drydock."),
        ));
    }
    let (Scope { region, account }, uuid, given) = (apply.scope, apply.ids.uuid(), request.clone());
    let mut own = Configuration {
        event_source_mapping_arn: Some(format!(
            "arn:{}:lambda:{region}:{account}:event-source-mapping:{uuid}",
            partition(region)
        )),
        uuid: Some(uuid),
        event_source_arn: given.event_source_arn,
        function_arn: Some(Name::parse(apply.scope, request.function_name(), None)?.arn()),
        batch_size: given.batch_size.or(Some(QUEUE_BATCH_SIZE)),
        maximum_batching_window_in_seconds: given.maximum_batching_window_in_seconds.or(Some(0)),
        filter_criteria: given.filter_criteria,
        scaling_config: given.scaling_config,
        function_response_types: given.function_response_types,
        kms_key_arn: given.kms_key_arn,
        metrics_config: given.metrics_config,
        provisioned_poller_config: given.provisioned_poller_config,
        ..Configuration::default()
    };
    if is_stream {
        streams::settings::create(&mut own, request);
    }
    let created =
        store(apply, LambdaMapping { configuration: Some(own), tags: given.tags }, request.enabled != Some(false))?;
    streams::settings::start(apply, &created);
    Ok(created.written(apply, "Creating"))
}

pub(crate) fn update_event_source_mapping(
    apply: &mut Apply<'_>,
    request: &UpdateEventSourceMappingRequest,
) -> Result<Configuration, AwsError> {
    let (mut mapping, given) = (find(apply.state, apply.scope, request.uuid())?, request.clone());
    let own = mapping.configuration.get_or_insert_default();
    refuse_streams!(request, own.reads_stream(); parallelization_factor destination_config maximum_record_age_in_seconds
        bisect_batch_on_function_error maximum_retry_attempts tumbling_window_in_seconds; amazon_managed_kafka_event_source_config
        self_managed_kafka_event_source_config document_db_event_source_config logging_config);
    streams::settings::update(own, request);
    if let Some(name) = &given.function_name {
        own.function_arn = Some(Name::parse(apply.scope, name, None)?.arn());
    }
    own.batch_size = given.batch_size.or(own.batch_size);
    own.maximum_batching_window_in_seconds =
        given.maximum_batching_window_in_seconds.or(own.maximum_batching_window_in_seconds);
    own.filter_criteria = given.filter_criteria.or(own.filter_criteria.take());
    own.scaling_config = given.scaling_config.or(own.scaling_config);
    own.kms_key_arn = given.kms_key_arn.or(own.kms_key_arn.take());
    own.metrics_config = given.metrics_config.or(own.metrics_config.take());
    own.provisioned_poller_config = given.provisioned_poller_config.or(own.provisioned_poller_config.take());
    if !given.function_response_types.is_empty()
        || given.given_empty.iter().any(|list| list == "FunctionResponseTypes[]")
    {
        own.function_response_types = given.function_response_types;
    }
    let enabled = given.enabled.unwrap_or(own.state() == ENABLED);
    let passing_state = match (own.state() == ENABLED, enabled) {
        (false, true) => "Enabling",
        (true, false) => "Disabling",
        _ => "Updating",
    };
    Ok(store(apply, mapping, enabled)?.written(apply, passing_state))
}

pub(crate) fn delete_event_source_mapping(
    apply: &mut Apply<'_>,
    request: &DeleteEventSourceMappingRequest,
) -> Result<Configuration, AwsError> {
    let own = find(apply.state, apply.scope, request.uuid())?.configuration.unwrap_or_default();
    let own = own.written(apply, "Deleting");
    apply.remove_document::<LambdaProgress>(apply.scope, request.uuid());
    apply.remove_document::<LambdaMapping>(apply.scope, request.uuid());
    Ok(Configuration { state: Some("Deleting".to_owned()), ..own })
}

pub(crate) fn get_event_source_mapping(
    query: &Query<'_>,
    request: &GetEventSourceMappingRequest,
) -> Result<Configuration, AwsError> {
    Ok(with_problem(query, find(query.state, query.scope, request.uuid())?.configuration.unwrap_or_default()))
}

pub(crate) fn list_event_source_mappings(
    query: &Query<'_>,
    request: &ListEventSourceMappingsRequest,
) -> Result<ListEventSourceMappingsResponse, AwsError> {
    let function = request.function_name.as_deref().map(|name| Name::parse(query.scope, name, None)).transpose()?;
    let (function, queue) = (function.map(Name::arn), request.event_source_arn.clone());
    let all = query.state.documents::<LambdaMapping>(query.scope, "").into_iter().filter_map(|one| one.configuration);
    let wanted = all.filter(|own| {
        (function.is_none() || function == own.function_arn) && (queue.is_none() || queue == own.event_source_arn)
    });
    let (page, next_marker) =
        versions::page(wanted, "mappings", (request.marker.as_deref(), request.max_items), |own| {
            own.uuid().to_owned()
        })?;
    let event_source_mappings = page.into_iter().map(|own| with_problem(query, own)).collect();
    Ok(ListEventSourceMappingsResponse { event_source_mappings, next_marker })
}
