//! The types of objects that histories can be checked against, and their names.

crate::named_enum! {
    /// A type of object that a history can be checked against.
    #[derive(Default)]
    pub enum ModelKind {
        /// `read`, `write` and `cas` of one value; initially `null`.
        #[default]
        Register = "register",
        /// `append` of one element to a list, `read` of the whole list, `write` of a new list;
        /// initially empty.
        AppendList = "append-list",
        /// `append` to a string, `get` (or `read`) of the whole string, `put` (or `write`) of a new
        /// one; initially empty.
        AppendString = "append-text",
        /// `txn` of `["r", key, value]` and `["w", key, value]` (or `read`, `write`) on several
        /// registers at once. By default all start as `null`, or as 0 if reads return 0 and never
        /// `null`.
        MultiRegister = "multi-register",
        /// `add`, `remove` and `contains` of single elements. Completions may report the result as
        /// `true`, `[element, true]` or 1: whether the set changed, or contains the element.
        Set = "set",
        /// `add` of single elements, `read` of the whole set.
        GrowOnlySet = "grow-only-set",
        /// `enqueue` and `dequeue`. A dequeue that is `ok` with `null`, or fails with `empty`,
        /// found the queue empty. Also `push`, `pop`, `insert`, `poll`, `peek`.
        Queue = "queue",
        /// Like a queue, but last in, first out.
        Stack = "stack",
        /// Like a queue, but greatest item first.
        PriorityQueue = "priority-queue",
        /// Like a queue, but in any order.
        UnorderedQueue = "unordered-queue",
        /// `add` of a number and `read`; initially 0. Adds that do not repeat their argument must
        /// all return the sum after them, or all the sum before them.
        Counter = "counter",
        /// `release` and `acquire` of as many permits as the value says, or one if it is `null`. An
        /// `acquire` that is `ok` with `false` found too few. Initially there are no permits.
        Semaphore = "semaphore",
        /// `acquire` and `release`; any client may release.
        Mutex = "mutex",
        /// `acquire` and `release`; only the holder may release. The client is the process, or the
        /// value of the operation if it has one.
        OwnedLock = "lock",
    }
}

/// Further accepted names.
const SYNONYMS: [(&str, ModelKind); 2] =
    [("cas-register", ModelKind::Register), ("key-value", ModelKind::Register)];

/// Returns all accepted names. The first name of each kind is the one to display.
fn named() -> impl Iterator<Item = (&'static str, ModelKind)> {
    ModelKind::ALL.into_iter().map(|kind| (kind.name(), kind)).chain(SYNONYMS)
}

impl ModelKind {
    /// Returns the kind with this name or synonym.
    pub fn find(text: &str) -> Option<ModelKind> {
        named().find(|(name, _)| *name == text).map(|(_, kind)| kind)
    }

    /// Returns whether it holds items that are added and taken.
    pub fn is_container(self) -> bool {
        use ModelKind::{PriorityQueue, Queue, Stack, UnorderedQueue};
        matches!(self, Queue | Stack | PriorityQueue | UnorderedQueue)
    }

    /// Lists all accepted names.
    pub(crate) fn names() -> String {
        named().map(|(name, _)| name).collect::<Vec<_>>().join(", ")
    }

    /// Describes its operations in one line.
    pub fn describe(self) -> &'static str {
        match self {
            ModelKind::Register => "object: read, write and cas of one value per key",
            ModelKind::AppendList => "object: append of one element, read of the whole list",
            ModelKind::AppendString => "object: append, get and put of a string",
            ModelKind::MultiRegister => {
                "object: txn, reads and writes of several registers at once"
            }
            ModelKind::Set => "object: add, remove and contains of single elements",
            ModelKind::GrowOnlySet => "object: add of single elements, read of the whole set",
            ModelKind::Queue => "object: enqueue and dequeue, first in first out",
            ModelKind::Stack => "object: push and pop, last in first out",
            ModelKind::PriorityQueue => "object: insert and poll, greatest first",
            ModelKind::UnorderedQueue => "object: enqueue and dequeue, in any order",
            ModelKind::Counter => "object: add of a number, read of the sum",
            ModelKind::Semaphore => {
                "object: release and acquire of permits (the value is how many); starts with none"
            }
            ModelKind::Mutex => "object: acquire and release; any client may release",
            ModelKind::OwnedLock => "object: acquire and release; only the holder may release",
        }
    }

    /// Returns its name with an article: `a register`, `an append-list`.
    pub(crate) fn with_article(self) -> String {
        let name = self.name();
        let article = if name.starts_with(['a', 'u']) { "an" } else { "a" };
        format!("{article} {name}")
    }
}
