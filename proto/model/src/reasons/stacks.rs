//! CloudFormation's fixed sentences. Its API has no code for them, and stacks of released schemas have stored them as texts.

/// A message or a status reason that reports no mistake.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StackNotice {
    /// UpdateStack is refused, because it would change nothing.
    NoUpdates,
    /// A change set has failed, because it is empty.
    NoChanges,
    /// A new resource has got its physical id.
    Initiated,
    /// An update replaces the resource.
    Replacing,
    /// An import has begun.
    ImportStarted,
    /// An import has ended.
    ImportCompleted,
    /// A creation was stopped, through no fault of the resource.
    CreationCancelled,
    /// An update was stopped, through no fault of the resource.
    UpdateCancelled,
}

impl StackNotice {
    const ALL: [Self; 8] = [
        Self::NoUpdates,
        Self::NoChanges,
        Self::Initiated,
        Self::Replacing,
        Self::ImportStarted,
        Self::ImportCompleted,
        Self::CreationCancelled,
        Self::UpdateCancelled,
    ];

    /// AWS's sentence.
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::NoUpdates => "No updates are to be performed.",
            Self::NoChanges => {
                "The submitted information didn't contain changes. Submit different information to create a change set."
            }
            Self::Initiated => "Resource creation Initiated",
            Self::Replacing => "Requested update requires the creation of a new physical resource; hence creating one.",
            Self::ImportStarted => "Resource import started.",
            Self::ImportCompleted => "Resource import completed.",
            Self::CreationCancelled => "Resource creation cancelled",
            Self::UpdateCancelled => "Resource update cancelled",
        }
    }

    /// The notice that is exactly this text.
    #[must_use]
    pub fn of(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|notice| notice.text() == text)
    }
}

/// The message of DescribeStacks for a stack that doesn't exist. Its exception is the same as for any mistake.
#[must_use]
pub fn missing_stack(name: &str) -> String {
    format!("Stack with id {name} does not exist")
}
