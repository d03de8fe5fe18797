//! Client sessions (Ongaro's thesis, 6.3): a request that arrives twice is applied once.
//!
//! For each client, the table keeps the last request and its response. A client waits for the
//! answer to one request before it sends the next, so one response per client is enough. If an
//! earlier request ends late, it does not replace the response to a later one.
//!
//! The size of the table is limited. When it is full, it forgets the client whose last request was
//! recorded first. A retry from a forgotten client must not be taken for a new request. So the
//! table remembers the highest ID of a forgotten client. If an unknown client has that ID or a
//! lower one, its request may be new or a retry, and is refused with an error that leaves the
//! outcome open. Client IDs increase, so a new client has a higher ID, unless it was idle from the
//! start while thousands of others came and went. Read-only requests need no session.

use crate::api::kv::Session;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The session table, with responses of type `R`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Sessions<R> {
    clients: BTreeMap<u64, LastRequest<R>>,
    /// Client IDs in the order in which their last requests were recorded.
    order: BTreeMap<u64, u64>,
    /// The highest ID of a forgotten client.
    forgotten: Option<u64>,
}

/// A client's last request.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct LastRequest<R> {
    seq: u64,
    /// Its position in the order of all last requests.
    position: u64,
    response: R,
}

/// The state of a request according to the session table.
#[derive(Debug, PartialEq)]
pub(crate) enum RequestStatus<'a, R> {
    /// Not applied yet.
    New,
    /// Applied, with this response.
    Answered(&'a R),
    /// The client has since sent a later request; whether this one was applied is unknown.
    Superseded,
    /// Possibly applied: the client may have been forgotten.
    Expired,
}

impl<R> Default for Sessions<R> {
    fn default() -> Sessions<R> {
        Sessions { clients: BTreeMap::new(), order: BTreeMap::new(), forgotten: None }
    }
}

impl<R> Sessions<R> {
    pub(crate) fn look_up(&self, session: Session) -> RequestStatus<'_, R> {
        match self.clients.get(&session.client) {
            Some(last) if last.seq == session.seq => RequestStatus::Answered(&last.response),
            Some(last) if last.seq > session.seq => RequestStatus::Superseded,
            None if self.forgotten.is_some_and(|highest| session.client <= highest) => {
                RequestStatus::Expired
            }
            Some(_) | None => RequestStatus::New,
        }
    }

    /// Records the response to a request, unless the client has since sent a later one, or may have
    /// and was forgotten. Beyond `limit` clients, forgets the one with the oldest request.
    pub(crate) fn record(&mut self, session: Session, response: R, limit: usize) {
        let Session { client, seq } = session;
        if matches!(self.look_up(session), RequestStatus::Superseded | RequestStatus::Expired) {
            return;
        }
        let position = self.order.last_key_value().map_or(0, |(last, _)| last + 1);
        if let Some(before) = self.clients.insert(client, LastRequest { seq, position, response }) {
            self.order.remove(&before.position);
        }
        self.order.insert(position, client);
        if self.clients.len() > limit
            && let Some((_, client)) = self.order.pop_first()
        {
            self.clients.remove(&client);
            self.forgotten = self.forgotten.max(Some(client));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    #[test]
    fn a_forgotten_client_does_not_count_as_new() {
        let mut sessions = Sessions::default();
        assert_eq!(sessions.look_up(Session { client: 0, seq: 1 }), RequestStatus::New);
        for client in 1..=3 {
            sessions.record(Session { client, seq: 1 }, client, 2);
        }
        assert_eq!(sessions.look_up(Session { client: 1, seq: 1 }), RequestStatus::Expired);
        assert_eq!(sessions.look_up(Session { client: 1, seq: 2 }), RequestStatus::Expired);
        assert_eq!(sessions.look_up(Session { client: 2, seq: 1 }), RequestStatus::Answered(&2));
        assert_eq!(sessions.look_up(Session { client: 4, seq: 1 }), RequestStatus::New);
    }

    #[test]
    fn a_request_that_ends_late_does_not_replace_a_later_one() {
        let mut sessions = Sessions::default();
        sessions.record(Session { client: 1, seq: 2 }, "later", 9);
        sessions.record(Session { client: 1, seq: 1 }, "late", 9);
        let later = sessions.look_up(Session { client: 1, seq: 2 });
        assert_eq!(later, RequestStatus::Answered(&"later"));
        sessions.record(Session { client: 2, seq: 1 }, "evicts the first client", 1);
        sessions.record(Session { client: 1, seq: 1 }, "late", 1);
        assert_eq!(sessions.look_up(Session { client: 1, seq: 2 }), RequestStatus::Expired);
    }

    proptest! {
        /// No request counts as new twice, in whatever order requests arrive, and the table is the
        /// same after it was saved.
        #[test]
        fn each_request_is_new_only_once(
            requests in prop::collection::vec((0u64..6, 0u64..4), 0..60),
            limit in 1usize..5,
        ) {
            let mut sessions = Sessions::default();
            let mut applied = BTreeSet::new();
            for (client, seq) in requests {
                let session = Session { client, seq };
                if sessions.look_up(session) == RequestStatus::New {
                    prop_assert!(applied.insert((client, seq)), "{session:?} was applied twice");
                    sessions.record(session, seq, limit);
                }
                prop_assert!(sessions.clients.len() <= limit);
                let text = serde_json::to_string(&sessions).unwrap();
                let read: Sessions<u64> = serde_json::from_str(&text).unwrap();
                prop_assert_eq!(read, sessions.clone());
            }
        }
    }
}
