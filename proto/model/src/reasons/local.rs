//! Marks the failures that say nothing about a stack. A task's `stoppedReason` is the only field that reaches every reader, so the agent
//! puts the mark there.

/// A longer message is cut, so that its mark survives ECS's limit of 1,024 characters for the whole reason.
const MESSAGE_CHARS_MAX: usize = 800;
/// ECS's own name for an engine that doesn't finish an operation.
const RUNTIME_TIMEOUT: &str = "ContainerRuntimeTimeoutError: ";

/// A cause outside the stack.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LocalCause {
    /// The machine or its container engine.
    Machine,
    /// The machine has got no verdict from an image's registry, so the image may or may not exist.
    Registry,
}

impl LocalCause {
    const fn label(self) -> &'static str {
        match self {
            Self::Machine => "(a fault of this machine)",
            Self::Registry => "(this machine can't use the registry)",
        }
    }

    /// Adds the mark to a message that has none.
    #[must_use]
    pub fn mark(self, message: &str) -> String {
        if Self::of(message).is_some() {
            return message.to_owned();
        }
        format!("{message:.MESSAGE_CHARS_MAX$} {}", self.label())
    }

    /// The cause in a reason, or in a sentence that quotes one.
    #[must_use]
    pub fn of(reason: &str) -> Option<Self> {
        let marked = [Self::Machine, Self::Registry].into_iter().find(|cause| reason.contains(cause.label()));
        marked.or(reason.starts_with(RUNTIME_TIMEOUT).then_some(Self::Machine))
    }
}

#[cfg(test)]
mod tests {
    use super::LocalCause;

    #[test]
    fn a_mark_is_added_once_and_survives_the_limit_of_a_reason() {
        for cause in [LocalCause::Machine, LocalCause::Registry] {
            let marked = cause.mark(&"é".repeat(5_000));
            assert_eq!(LocalCause::Machine.mark(&marked), marked);
            let reason: String = format!("CannotStartContainerError: {marked}").chars().take(1_024).collect();
            assert_eq!(LocalCause::of(&reason), Some(cause));
        }
        assert_eq!(LocalCause::Machine.mark("the disk is full"), "the disk is full (a fault of this machine)");
    }

    #[test]
    fn only_the_engines_timeout_needs_no_mark() {
        assert_eq!(LocalCause::of("ContainerRuntimeTimeoutError: Could not transition"), Some(LocalCause::Machine));
        assert_eq!(LocalCause::of("CannotStartContainerError: exec: no such file"), None);
    }
}
