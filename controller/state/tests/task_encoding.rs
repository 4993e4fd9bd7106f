//! Tasks are encoded without their generated message, and must have the same bytes.
#![allow(clippy::unwrap_used, reason = "tests")]

use drydock_proto::{ecs, state as wire};
use drydock_state::{ImportError, State};
use drydock_world::World;
use drydock_world::script::step;
use proptest::prelude::*;
use prost::Message as _;
use wire::chunk::Chunk as Part;

/// Arbitrary numbers, from which all fields are drawn.
struct Values(Vec<u64>);

impl Values {
    fn bits(&mut self) -> u64 {
        self.0.rotate_left(1);
        self.0[0]
    }

    /// All lengths of a varint are equally likely, and so is zero.
    fn long(&mut self) -> u64 {
        let shift = u32::try_from(self.bits() % 70).unwrap();
        self.bits().unbounded_shr(shift)
    }

    fn short(&mut self) -> u32 {
        u32::try_from(self.long() >> 32).unwrap()
    }

    /// Every status has the codes 1 and 2.
    fn code(&mut self) -> u32 {
        1 + u32::from(self.flag())
    }

    fn flag(&mut self) -> bool {
        self.bits().is_multiple_of(2)
    }

    fn text(&mut self) -> String {
        let lengths = [0, 1, 20, 118, 119, 120, 127, 128, 3_000];
        "x".repeat(lengths[usize::try_from(self.bits() % 9).unwrap()])
    }

    fn optional<T>(&mut self, draw: impl Fn(&mut Self) -> T) -> Option<T> {
        self.flag().then(|| draw(self))
    }

    fn list<T>(&mut self, draw: impl Fn(&mut Self) -> T) -> Vec<T> {
        (0..self.bits() % 3).map(|_| draw(self)).collect()
    }
}

fn container(values: &mut Values) -> wire::Container {
    wire::Container {
        last_status: values.code(),
        exit_code: values.optional(|values| values.short().cast_signed().wrapping_sub(1)),
        reason: values.optional(Values::text),
        runtime_id: values.optional(Values::text),
        image_digest: values.optional(Values::text),
        health: values.code(),
        network_bindings: values.list(|values| wire::Binding { bind_ip: values.text(), ..Default::default() }),
        network_interfaces: values
            .list(|values| wire::Interface { attachment_id: values.text(), ..Default::default() }),
        restart_count: values.short(),
    }
}

fn target(values: &mut Values) -> wire::Target {
    wire::Target { since: values.long(), health: Some(Default::default()), ..Default::default() }
}

/// Keeps the fields that refer to other rows. Every field is named, so that a new field must be added here.
fn varied(task: wire::TaskRow, values: &mut Values) -> wire::TaskRow {
    let is_standalone = task.service.is_none();
    wire::TaskRow {
        key: task.key,
        definition: task.definition,
        launch: task.launch,
        service: task.service,
        deployment: task.deployment,
        revision: task.revision,
        version: values.long(),
        group: if is_standalone { values.text() } else { String::new() },
        started_by: values.optional(Values::text).filter(|_| is_standalone),
        instance: values.optional(|values| wire::Id { high: values.long(), low: values.long() }),
        availability_zone: values.optional(Values::text),
        gpus: values.list(Values::text),
        last_status: values.code(),
        desired_status: values.code(),
        health: values.code(),
        health_since: values.optional(Values::long),
        stop_code: values.optional(Values::code),
        stopped_reason: values.optional(Values::text),
        report_sequence: values.long(),
        created_at: values.long(),
        connectivity_at: values.optional(Values::long),
        pull_started_at: values.optional(Values::long),
        pull_stopped_at: values.optional(Values::long),
        started_at: values.optional(Values::long),
        stopping_at: values.optional(Values::long),
        execution_stopped_at: values.optional(Values::long),
        stopped_at: values.optional(Values::long),
        status_since: values.long(),
        containers: values.list(container),
        attachments: values.list(|values| wire::Attachment { id: values.text().repeat(6), ..Default::default() }),
        deadline: values.optional(Values::long),
        tags: values.list(|values| ecs::Tag { key: Some(values.text()), value: None }),
        protected_until: values.optional(Values::long),
        capacity_provider: values.optional(Values::text),
        hosted_by: values.optional(Values::short),
        private_ipv4: values.optional(Values::short),
        stop_cause: values.optional(Values::code),
        targets: values.list(target),
        is_unreserved: values.flag(),
    }
}

fn encoded(part: Part) -> Vec<u8> {
    wire::Chunk { chunk: Some(part) }.encode_to_vec()
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_task_has_the_bytes_of_its_generated_message(numbers in prop::collection::vec(any::<u64>(), 211)) {
        let mut world = World::default();
        world.cluster("default");
        for line in ["register web cpu=1", "join a", "service web td=web desired=1", "run web on=a", "plan create web on=a"] {
            step(&mut world, line);
        }
        let mut chunks: Vec<Vec<u8>> = world.state.export().collect();
        let Some(Part::Rows(mut rows)) = wire::Chunk::decode(&*chunks[1]).unwrap().chunk else { panic!("no rows") };
        prop_assert_eq!(rows.tasks.len(), 2);
        let mut values = Values(numbers);
        rows.tasks = rows.tasks.into_iter().map(|task| varied(task, &mut values)).collect();
        let expected = wire::Rows { tasks: rows.tasks.clone(), ..wire::Rows::default() }.encode_to_vec();
        chunks[1] = encoded(Part::Rows(rows));
        let Err(ImportError::Digest { rows, found, .. }) = State::import(&chunks) else { panic!("the digest must differ") };
        chunks[2] = encoded(Part::Trailer(wire::Trailer { rows, digest: found }));

        let exported = State::import(&chunks).unwrap().export().nth(1).unwrap();
        prop_assert!(exported.windows(expected.len()).any(|bytes| bytes == expected));
    }
}
