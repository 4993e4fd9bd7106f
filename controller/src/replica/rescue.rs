//! Asks the other controllers for a body that is damaged here, and decides what their answers allow.

use std::time::Duration;

use drydock_peers::link::endpoint;
use drydock_peers::members::MemberInfo;
use drydock_proto::raft::blobs_client::BlobsClient;
use drydock_proto::raft::{BodyRequest, BodyResponse};
use drydock_state::row::DocumentRow;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tonic::Code;

/// A peer that takes longer counts as silent.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(3);
/// The bytes of a response beside its body.
const RESPONSE_OVERHEAD_BYTES: usize = 1_024;

/// The answer of a voter that hasn't given the body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reply {
    /// It has applied the log up to this index, and has the same row without its body.
    Lacks(u64),
    /// It has replaced the row, or doesn't have it yet.
    OtherRow,
    /// Its release can't give bodies.
    Older,
    Silent,
}

/// What can be done about a damaged body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The row with a peer's copy of the body.
    Mend(DocumentRow),
    /// No voter has the body, and none has applied an entry after this index. Later entries may therefore do without it.
    GiveUp { after: u64 },
    /// A voter has an earlier release, which gives its copy only as a part of a snapshot.
    Older,
    /// A voter may have used the body, or may still have it.
    Unknown,
    /// No other voter has answered.
    Silence,
}

fn verdict(replies: &[Reply]) -> Verdict {
    let lacks_after =
        |latest: u64, reply: &Reply| if let Reply::Lacks(index) = reply { Some(latest.max(*index)) } else { None };
    match replies.iter().try_fold(0, lacks_after) {
        Some(after) => Verdict::GiveUp { after },
        None if replies.contains(&Reply::Older) => Verdict::Older,
        None if replies.iter().all(|reply| *reply == Reply::Silent) => Verdict::Silence,
        None => Verdict::Unknown,
    }
}

/// Asks all at once. A learner can give the body, but has no say in giving it up, because it can't lead in this controller's place.
pub(super) async fn ask(others: Vec<&MemberInfo>, fingerprint: &str, row: &DocumentRow) -> Verdict {
    let place = row.body.place();
    let request = BodyRequest {
        fingerprint: fingerprint.to_owned(),
        scope: row.key.scope.0,
        kind: row.key.kind.to_string(),
        name: row.key.name.to_string(),
        digest: row.row_digest(),
        size: place.map_or(0, |place| place.size),
        checksum: place.map_or(0, |place| place.checksum),
    };
    let mut responses = FuturesUnordered::new();
    for member in others {
        let (votes, response) = (member.votes, fetch(member.peer_address.clone(), request.clone()));
        responses.push(async move { (votes, tokio::time::timeout(ANSWER_WAIT_MAX, response).await) });
    }
    let mut replies = Vec::new();
    while let Some((votes, response)) = responses.next().await {
        let reply = match response.unwrap_or(Err(Reply::Silent)) {
            Ok(BodyResponse { body, lacks_at }) => match body.and_then(|body| row.with_copy(&body)) {
                Some(copy) => return Verdict::Mend(copy),
                None => lacks_at.map_or(Reply::OtherRow, Reply::Lacks),
            },
            Err(reply) => reply,
        };
        replies.extend(votes.then_some(reply));
    }
    verdict(&replies)
}

/// On a connection of its own, so that it neither delays raft's messages nor needs the consensus thread, which may be waiting for it.
async fn fetch(address: String, request: BodyRequest) -> Result<BodyResponse, Reply> {
    let endpoint = endpoint(&address).map_err(|_| Reply::Silent)?.keep_alive_timeout(ANSWER_WAIT_MAX);
    let channel = drydock_tls::PROCESS.connect(&endpoint).await.map_err(|_| Reply::Silent)?;
    let mut client =
        BlobsClient::new(channel).max_decoding_message_size(request.size as usize + RESPONSE_OVERHEAD_BYTES);
    match client.fetch_body(request).await {
        Ok(response) => Ok(response.into_inner()),
        Err(status) if status.code() == Code::Unimplemented => Err(Reply::Older),
        Err(_) => Err(Reply::Silent),
    }
}

#[cfg(test)]
mod tests {
    use super::Reply::{Lacks, Older, OtherRow, Silent};
    use super::{Verdict, verdict};

    #[test]
    fn a_body_is_given_up_only_if_every_other_voter_lacks_it() {
        assert_eq!(verdict(&[]), Verdict::GiveUp { after: 0 });
        assert_eq!(verdict(&[Lacks(9), Lacks(7)]), Verdict::GiveUp { after: 9 });
        assert_eq!(verdict(&[Lacks(9), Silent]), Verdict::Unknown);
        assert_eq!(verdict(&[Lacks(9), OtherRow]), Verdict::Unknown);
        assert_eq!(verdict(&[Silent, Older]), Verdict::Older);
        assert_eq!(verdict(&[Silent, Silent]), Verdict::Silence);
    }
}
