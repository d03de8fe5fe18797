//! Consumer groups: members that share the partitions among them.
//!
//! The controller knows the members, assigns the partitions to them, and stores how far each
//! partition is consumed. Every change of the membership begins a new *generation*. When a member
//! asks for more messages, it also commits its position. The commit counts only if the member
//! still owns the partition: it may have been expelled in the meantime, and another member may
//! have continued.
//!
//! The node that a member is connected to acts for it: it sends requests to the controller, gets
//! messages from the leader of the partition, and reports silent members. Each message is
//! consumed at least once: if a member did not commit it, its successor gets it again.

use super::controller::ControllerCommand;
use super::group::Group;
use super::leader::{BATCH_MAX, HIDDEN, NOT_LEADER, error};
use super::{Cx, Message, Recipient, Stream};
use crate::api::log::{ConsumerPosition, Response};
use crate::node::RequestId;
use crate::replica::RequestOrigin;

/// The number of beats without a poll after which a member is removed from the group.
const MEMBER_TIMEOUT: u64 = 40;

/// A member that is connected to this node.
#[derive(Debug)]
pub(super) struct Consumer {
    /// Its open request, with the position that it commits.
    open: Option<(RequestOrigin, Option<ConsumerPosition>)>,
    /// The last request to the controller for this member in this beat; it may have been lost.
    requested: Option<ControllerCommand>,
    /// The beat of its last request.
    last_request: u64,
}

impl Stream {
    /// Handles a member's request for messages.
    pub(super) fn on_consume(
        &mut self,
        id: RequestId,
        member: u64,
        seen: Option<ConsumerPosition>,
        cx: &mut Cx<'_>,
    ) {
        let open = Some((self.open_requests.begin(id), seen));
        self.consumers.insert(member, Consumer { open, requested: None, last_request: self.beats });
        self.serve_consumers(cx);
    }

    /// Returns the decision that the controller has to make before the member can be served.
    fn missing_decision(&self, member: u64) -> Option<ControllerCommand> {
        let (group, node) = (self.group(), self.id);
        if group.members.get(&member) != Some(&node) {
            return Some(ControllerCommand::Join { member, node });
        }
        let seen = self.consumers.get(&member)?.open?.1?;
        let is_new = group.owns(member, seen) && group.position(seen.partition) < seen.next;
        is_new.then_some(ControllerCommand::Commit { member, seen })
    }

    /// Sends pending requests to the controller, and serves the members that have none.
    pub(super) fn serve_consumers(&mut self, cx: &mut Cx<'_>) {
        let waiting = self.consumers.iter().filter(|(_, consumer)| consumer.open.is_some());
        for member in waiting.map(|(member, _)| *member).collect::<Vec<u64>>() {
            let missing = self.missing_decision(member);
            let Some(consumer) = self.consumers.get_mut(&member) else { continue };
            match missing {
                Some(_) if consumer.requested == missing => {}
                Some(command) => {
                    consumer.requested = Some(command.clone());
                    self.send_command(command, cx);
                }
                None => {
                    if let Some((origin, seen)) = consumer.open.take() {
                        self.consume(origin, member, seen, cx);
                    }
                }
            }
        }
    }

    /// Requests messages for a member from the leader of its next partition.
    fn consume(
        &mut self,
        origin: RequestOrigin,
        member: u64,
        last: Option<ConsumerPosition>,
        cx: &mut Cx<'_>,
    ) {
        let group = self.group();
        let last = last.map_or(0, |seen| seen.partition);
        let own = (0..self.rules.partitions).filter(|number| group.owner(*number) == Some(member));
        // Round-robin, so that no partition is starved.
        let Some(partition) = own.min_by_key(|number| (*number <= last, *number)) else {
            let response = Response::Consumed { seen: None, messages: Vec::new() };
            return self.answer(Recipient::Client(origin), response, cx);
        };
        let next = group.position(partition);
        let from = ConsumerPosition { generation: group.generation, partition, next };
        match self.part(partition).state.as_ref().map(|state| state.leader) {
            Some(leader) if leader != self.id => {
                cx.send(leader, Message::Read { origin, from });
            }
            _ => self.read(origin, from, cx),
        }
    }

    /// As the leader of a partition: sends the next messages to a member.
    pub(super) fn read(&mut self, origin: RequestOrigin, from: ConsumerPosition, cx: &mut Cx<'_>) {
        let response = match self.parts.get(usize::from(from.partition)) {
            Some(part) if part.leadership.is_some() => {
                let next =
                    part.log.stable().min(from.next.saturating_add(BATCH_MAX)).max(from.next);
                let messages = part.log.visible(from.next, next);
                let messages = messages
                    .map(|(offset, record)| (record.key.clone(), offset, record.value.clone()));
                if next == from.next && part.hides_messages() {
                    error(true, HIDDEN)
                } else {
                    let seen = Some(ConsumerPosition { next, ..from });
                    Response::Consumed { seen, messages: messages.collect() }
                }
            }
            _ => error(true, NOT_LEADER),
        };
        self.answer(Recipient::Client(origin), response, cx);
    }

    /// Repeats pending requests. Removes members from the group if they are silent, or if this node
    /// has forgotten them in a restart.
    pub(super) fn watch_consumers(&mut self, cx: &mut Cx<'_>) {
        let beats = self.beats;
        self.consumers.retain(|_, consumer| beats - consumer.last_request <= MEMBER_TIMEOUT);
        let mut members = self.group().members_on(self.id);
        members.retain(|member| !self.consumers.contains_key(member));
        if !members.is_empty() {
            self.send_command(ControllerCommand::Leave { members, node: self.id }, cx);
        }
        self.consumers.values_mut().for_each(|consumer| consumer.requested = None);
        self.serve_consumers(cx);
    }

    /// Returns the consumer group that this node knows.
    pub fn group(&self) -> &Group {
        &self.controller.machine().group
    }
}
