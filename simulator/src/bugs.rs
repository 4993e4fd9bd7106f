//! Bugs that can be planted, to see that the checkers find them. They are in the pretended world around the cores, or in what
//! carries out their wishes; the product knows nothing of them.

/// One of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// What may follow a sync is done before it.
    AcknowledgeBeforeSync,
    /// A sync that failed counts as done, and what it was to write is gone.
    SyncErrorIgnored,
    /// Entries count as written, and are applied, before the disk has them. Others are told in time.
    AppliedBeforeSynced,
    /// A vote is told before it is written.
    VoteBeforeSync,
    /// Where a new leader overwrites entries, the disk keeps the old ones.
    OldEntriesKept,
    /// One replica leaves an entry out now and then.
    EntrySkipped,
    /// One replica carries out the changes of a plan in another order, as if it had them from a hash map.
    OrderLeaks,
    /// A snapshot holds the state before its last entry.
    StaleSnapshot,
    /// A snapshot lacks a table: the remembered client tokens.
    TableMissing,
    /// What a task held is given back twice.
    RoomGivenBackTwice,
    /// A late report turns a task's status back.
    StatusBack,
    /// An instance that went away gets no deadline.
    DeadlineForgotten,
    /// Strong reads are answered from the local state, without asking a quorum.
    StaleRead,
    /// Writes are answered as soon as they are proposed.
    AnswerBeforeCommit,
    /// A write is proposed once more later, though it was answered.
    WriteRepeated,
    /// A new leader doesn't know the client tokens of the former one.
    TokensForgotten,
    /// Deciders take tasks for healthy that aren't.
    UnhealthyCounted,
    /// Deciders take an instance for lost as soon as its agent is away.
    PartitionIsDeath,
    /// Deciders stop all tasks of a service at once.
    MinimumIgnored,
    /// Deciders start more tasks than are wanted.
    MaximumIgnored,
    /// The leader acknowledges some reports of agents that it doesn't commit.
    ReportsLost,
    /// The leader takes a change of a manifest for told that it didn't tell.
    DeltaLost,
    /// An agent is told to run the task of another one.
    TwoOwners,
    /// Some containers aren't removed, though it is said that they are.
    ContainerLeft,
    /// A write is answered with the entry before its own.
    AnswerOfAnother,
    /// The number of an instance's manifest goes back.
    ManifestBack,
    /// What an instance offers shrinks under the tasks that it has.
    RoomShrinks,
    /// A service with a count is a DAEMON of a sudden.
    DaemonTwice,
    /// Every leader takes its term for the first.
    TermOfAnother,
    /// Agents offer twice what their machines have.
    RoomOverstated,
    /// Deciders order what they want by chance, as whoever walks over a hash map: all replicas alike.
    OrderByChance,
    /// Every leader takes what its own clock says for the time.
    ClockBelieved,
    /// Where the state's time is set, tasks wait until the moments that they waited for before.
    WaitsLeftBehind,
    /// Whoever leads encrypts with its own key for secrets, whatever the others have.
    KeyOfItsOwn,
    /// Entries are written as the newest program writes them, whoever has to read them.
    NewestWritten,
    /// Edges send requests to targets that leave as to all others.
    LeavingServed,
    /// Agents aren't told how long requests may take that are under way to a task that is to stop.
    DrainForgotten,
    /// The traffic that a deployment gives to its own tasks isn't taken from the others.
    WeightsKept,
    /// Controllers carry out what waited for them while they stood still, though its clients have long asked others.
    WaitedServed,
    /// Resolvers don't hear of the tasks that leave Cloud Map.
    DeregistrationLost,
    /// Deleting a message removes the queue's other messages too.
    MessagesLost,
    /// A FIFO queue treats each message as a group of its own.
    GroupsIgnored,
    /// A received message stays visible.
    MessagesNotHidden,
    /// Leaders never make one of a stack's calls.
    StackCallDropped,
    /// A stack is told that its queue was deleted, although no call was made.
    StackDeletionSkipped,
    /// Some of the timers' calls enter the log without their documents, which therefore ask again.
    CallWithoutDocument,
    /// Leaders report a failure to a `.sync` state instead of starting its task.
    TaskNeverStarted,
    /// A database forgets its task as soon as that task is told to stop.
    ServerNotAwaited,
    /// A throttled invocation counts as a success.
    ThrottledEventDropped,
    /// The leader panics during a timer's call.
    TimerPanics,
    /// A fleet never scales in.
    IdleInstancesKept,
    /// A daemon gets a second task on an instance, in the place of another daemon's task.
    DaemonStartedTwice,
    /// A new instance doesn't wait for its critical daemons.
    DaemonsNotAwaited,
    /// Controllers keep every volume after its task.
    AllVolumesKept,
    /// Controllers delete every volume with its task.
    NoVolumeKept,
    /// Agents are told to keep every volume.
    AgentsKeepAllVolumes,
    /// Agents are told to delete every volume with its task.
    AgentsKeepNoVolume,
    /// Leaders never clean up after an Express service or a gateway connector.
    RoutesLeft,
}

impl Bug {
    /// All of them.
    pub const ALL: [Self; 58] = [
        Self::AcknowledgeBeforeSync,
        Self::SyncErrorIgnored,
        Self::AppliedBeforeSynced,
        Self::VoteBeforeSync,
        Self::OldEntriesKept,
        Self::EntrySkipped,
        Self::OrderLeaks,
        Self::StaleSnapshot,
        Self::TableMissing,
        Self::RoomGivenBackTwice,
        Self::StatusBack,
        Self::DeadlineForgotten,
        Self::StaleRead,
        Self::AnswerBeforeCommit,
        Self::WriteRepeated,
        Self::TokensForgotten,
        Self::UnhealthyCounted,
        Self::PartitionIsDeath,
        Self::MinimumIgnored,
        Self::MaximumIgnored,
        Self::ReportsLost,
        Self::DeltaLost,
        Self::TwoOwners,
        Self::ContainerLeft,
        Self::AnswerOfAnother,
        Self::ManifestBack,
        Self::RoomShrinks,
        Self::DaemonTwice,
        Self::TermOfAnother,
        Self::RoomOverstated,
        Self::OrderByChance,
        Self::ClockBelieved,
        Self::WaitsLeftBehind,
        Self::KeyOfItsOwn,
        Self::NewestWritten,
        Self::LeavingServed,
        Self::DrainForgotten,
        Self::WeightsKept,
        Self::WaitedServed,
        Self::DeregistrationLost,
        Self::MessagesLost,
        Self::GroupsIgnored,
        Self::MessagesNotHidden,
        Self::StackCallDropped,
        Self::StackDeletionSkipped,
        Self::CallWithoutDocument,
        Self::TaskNeverStarted,
        Self::ServerNotAwaited,
        Self::ThrottledEventDropped,
        Self::TimerPanics,
        Self::IdleInstancesKept,
        Self::DaemonStartedTwice,
        Self::DaemonsNotAwaited,
        Self::AllVolumesKept,
        Self::NoVolumeKept,
        Self::AgentsKeepAllVolumes,
        Self::AgentsKeepNoVolume,
        Self::RoutesLeft,
    ];

    /// The bugs that only the clients of a queue can show.
    pub const OF_QUEUES: [Self; 3] = [Self::MessagesLost, Self::GroupsIgnored, Self::MessagesNotHidden];

    /// The bugs that only applications can show.
    pub const OF_APPLICATIONS: [Self; 7] = [
        Self::StackCallDropped,
        Self::StackDeletionSkipped,
        Self::CallWithoutDocument,
        Self::TaskNeverStarted,
        Self::ServerNotAwaited,
        Self::ThrottledEventDropped,
        Self::TimerPanics,
    ];

    /// The application that shows the bug by itself.
    #[must_use]
    pub const fn application(self) -> Option<&'static str> {
        match self {
            Self::IdleInstancesKept | Self::DaemonStartedTwice | Self::DaemonsNotAwaited => Some("fleet"),
            Self::AllVolumesKept | Self::NoVolumeKept | Self::AgentsKeepAllVolumes | Self::AgentsKeepNoVolume => {
                Some("volumes")
            }
            Self::RoutesLeft => Some("ingress"),
            _ => None,
        }
    }

    /// Whether only the later editions of the nights can show it.
    pub const fn is_of_late_editions(self) -> bool {
        matches!(
            self,
            Self::LeavingServed
                | Self::DrainForgotten
                | Self::WeightsKept
                | Self::WaitedServed
                | Self::DeregistrationLost
        )
    }

    /// Whether only one replica has it: alike on all it would be no difference between them.
    pub(crate) const fn is_of_one_replica(self) -> bool {
        matches!(self, Self::EntrySkipped | Self::OrderLeaks)
    }
}
