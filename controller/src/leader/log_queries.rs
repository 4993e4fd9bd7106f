//! Questions to agents about the log streams that they keep: the question goes down the agent's session, the answer comes
//! by a call of its own, under a random id. Nothing is stored.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use drydock_proto::agent::controller_message::Message;
use drydock_proto::agent::log_query::Query;
use drydock_proto::agent::{LogAnswer, LogEvent, LogQuery};
use drydock_service_io::host::errors::ApiError;
use drydock_state::InstanceKey;
use tokio::sync::oneshot;

use super::sessions::registry::Sessions;
use crate::limits::{LOG_ANSWER_MAX, LOG_QUERIES_MAX};
use crate::membership::identity;

/// The questions that wait for their answer; clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct LogQueries(Arc<Mutex<HashMap<String, OpenQuery>>>);

#[derive(Debug)]
struct OpenQuery {
    answer: oneshot::Sender<LogAnswer>,
    /// Events that the agent is to keep, until it fetches them.
    events: Vec<LogEvent>,
}

/// Takes a question back, answered or not.
struct Entry<'a>(&'a LogQueries, String);

impl Drop for Entry<'_> {
    fn drop(&mut self) {
        self.0.lock().remove(&self.1);
    }
}

impl LogQueries {
    fn lock(&self) -> MutexGuard<'_, HashMap<String, OpenQuery>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Asks the agent of an instance.
    ///
    /// # Errors
    /// [`ApiError::Unavailable`]: it has no session, or doesn't answer; or it says why it can't.
    pub(crate) async fn ask(
        &self,
        sessions: &Sessions,
        instance: InstanceKey,
        group_arn: &str,
        query: Query,
        events: Vec<LogEvent>,
    ) -> Result<LogAnswer, ApiError> {
        let id = identity::random().map_err(|error| ApiError::Unavailable(error.to_string()))?;
        let query_id = format!("{id:032x}");
        let (answer, answered) = oneshot::channel();
        {
            let mut asked = self.lock();
            if asked.len() >= LOG_QUERIES_MAX {
                return Err(ApiError::Overloaded(format!("{LOG_QUERIES_MAX} questions about logs are under way")));
            }
            asked.insert(query_id.clone(), OpenQuery { answer, events });
        }
        let _entry = Entry(self, query_id.clone());
        let query = LogQuery { query_id, group_arn: group_arn.to_owned(), query: Some(query) };
        let gone = |why: &str| {
            ApiError::Unavailable(format!("container instance {instance}, which keeps the log stream, {why}; retry"))
        };
        if !sessions.tell(instance, Message::LogQuery(query)) {
            return Err(gone("isn't connected at present"));
        }
        match tokio::time::timeout(LOG_ANSWER_MAX, answered).await {
            Ok(Ok(answer)) if answer.error.is_empty() => Ok(answer),
            Ok(Ok(answer)) => Err(gone(&format!("can't answer: {}", answer.error))),
            Ok(Err(_)) | Err(_) => Err(gone("doesn't answer")),
        }
    }

    /// An agent answers. `false`: nobody waits for it (any more).
    pub(crate) fn answered(&self, answer: LogAnswer) -> bool {
        let asked = self.lock().remove(&answer.query_id);
        asked.is_some_and(|asked| asked.answer.send(answer).is_ok())
    }

    /// The events that a question is about.
    pub(crate) fn events(&self, query_id: &str) -> Option<Vec<LogEvent>> {
        self.lock().get_mut(query_id).map(|asked| std::mem::take(&mut asked.events))
    }
}
