//! The keys and leases of etcd at one revision, with a log to undo changes.

use super::{Action, EMPTY, Request, Step};
use crate::history::OpView;
use crate::value::Value;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy)]
pub(super) struct Entry<'a> {
    pub(super) value: &'a Value,
    pub(super) revision: i64,
    pub(super) version: i64,
    lease: Option<i64>,
}

/// A change of one key.
pub(super) struct Update<'a> {
    pub(super) key: &'a Value,
    /// `null` if the key was deleted.
    pub(super) value: &'a Value,
    pub(super) before: Option<Entry<'a>>,
    pub(super) by: OpView<'a>,
    /// The lease whose end deleted the key.
    revoked: Option<i64>,
}

#[derive(Default)]
pub(super) struct Store<'a> {
    keys: BTreeMap<&'a Value, Entry<'a>>,
    /// The keys of each lease.
    attached: BTreeMap<i64, BTreeSet<&'a Value>>,
    /// The revisions at which each lease was granted and revoked, according to the answers.
    lives: BTreeMap<i64, (i64, i64)>,
    /// The leases that puts use, although nobody has asked for them.
    pub(super) ungranted: Vec<i64>,
    /// The leases whose end is in the log.
    revoked: BTreeSet<i64>,
    pub(super) log: Vec<Update<'a>>,
}

impl<'a> Store<'a> {
    /// Returns an empty store that knows the leases of these requests, or `None` if an id was
    /// granted twice, or if a put uses one that may have been granted without an answer, or as 0.
    pub(super) fn new(requests: &[Request<'_>]) -> Option<Store<'a>> {
        let lease = |it: &Step<'_>| if let Step::Put { lease, .. } = it { *lease } else { None };
        let used: BTreeSet<_> =
            requests.iter().flat_map(Request::steps).filter_map(lease).collect();
        let (mut lives, mut has_unnamed) = (BTreeMap::new(), false);
        for request in requests {
            has_unnamed |= matches!(request.action, Action::Grant(0));
            if let Action::Grant(lease) = request.action
                && lease != 0
                && (request.answer.is_some() || used.contains(&lease))
                && lives.insert(lease, (request.answer?.revision, i64::MAX)).is_some()
            {
                return None;
            }
        }
        let ungranted: Vec<_> = used.into_iter().filter(|it| !lives.contains_key(it)).collect();
        if has_unnamed && !ungranted.is_empty() {
            return None;
        }
        for request in requests {
            if let (Action::Revoke(lease), Some(answer)) = (&request.action, request.answer)
                && let Some((_, end)) = lives.get_mut(lease)
            {
                *end = answer.revision.min(*end);
            }
        }
        Some(Store { lives, ungranted, ..Store::default() })
    }

    /// Carries out a request whose changes get this revision. Returns whether a condition was
    /// false and the results, or `None` if it puts a key with a lease that does not exist.
    pub(super) fn run(
        &mut self,
        request: &Request<'a>,
        revision: i64,
    ) -> Option<(bool, Vec<Value>)> {
        let txn = match &request.action {
            Action::Txn(txn) => txn,
            Action::Grant(_) => return Some((false, Vec::new())),
            Action::Revoke(lease) => {
                for key in self.attached.get(lease).cloned().unwrap_or_default() {
                    self.revoked.insert(*lease);
                    self.update(request, key, None, Some(*lease));
                }
                return Some((false, Vec::new()));
            }
        };
        let is_else = txn.conditions.iter().any(|(key, is_version, expected)| {
            let number = |it: &Entry<'_>| if *is_version { it.version } else { it.revision };
            self.keys.get(key).map_or(0, number) != *expected
        });
        let steps = txn.branches[usize::from(is_else)].iter();
        let results = steps.map(|step| self.step(request, *step, revision));
        Some((is_else, results.collect::<Option<_>>()?))
    }

    fn step(&mut self, request: &Request<'a>, step: Step<'a>, revision: i64) -> Option<Value> {
        match step {
            Step::Get { key, end, limit, keys_only } => {
                let mut found =
                    self.keys.range::<&Value, _>(key..).take_while(|(other, _)| match end {
                        Some(end) => **other < end || end.as_str() == Some("\0"),
                        None => **other == key,
                    });
                let rows = found.by_ref().take(limit).map(|(key, it)| {
                    let value = if keys_only { &EMPTY } else { it.value };
                    let (at, version) = (Value::Int(it.revision), Value::Int(it.version));
                    Value::list([(*key).clone(), value.clone(), at, version])
                });
                let rows: Vec<Value> = rows.collect();
                Some(Value::list([(rows.len() + found.count()).into(), rows.into()]))
            }
            Step::Put { key, value, lease } => {
                if let Some(lease) = lease {
                    let (granted, end) = self.lives.get(&lease)?;
                    if revision <= *granted || revision > *end || self.revoked.contains(&lease) {
                        return None;
                    }
                }
                let version = self.keys.get(key).map_or(0, |entry| entry.version) + 1;
                self.update(request, key, Some(Entry { value, revision, version, lease }), None);
                Some(Value::Null)
            }
            Step::Delete(key) => {
                let exists = self.keys.contains_key(key);
                if exists {
                    self.update(request, key, None, None);
                }
                Some(Value::Int(exists.into()))
            }
        }
    }

    fn update(
        &mut self,
        by: &Request<'a>,
        key: &'a Value,
        to: Option<Entry<'a>>,
        revoked: Option<i64>,
    ) {
        let (value, before) = (to.map_or(&Value::Null, |entry| entry.value), self.set(key, to));
        self.log.push(Update { key, value, before, by: by.op, revoked });
    }

    /// Undoes updates until the log has this length.
    pub(super) fn undo(&mut self, length: usize) {
        for update in self.log.split_off(length).into_iter().rev() {
            self.set(update.key, update.before);
            if let Some(lease) = update.revoked {
                self.revoked.remove(&lease);
            }
        }
    }

    /// Sets or deletes a key, and returns what it had.
    fn set(&mut self, key: &'a Value, entry: Option<Entry<'a>>) -> Option<Entry<'a>> {
        let before = match entry {
            Some(entry) => self.keys.insert(key, entry),
            None => self.keys.remove(key),
        };
        if let Some(lease) = before.and_then(|entry| entry.lease) {
            self.attached.entry(lease).or_default().remove(key);
        }
        if let Some(lease) = entry.and_then(|entry| entry.lease) {
            self.attached.entry(lease).or_default().insert(key);
        }
        before
    }
}
