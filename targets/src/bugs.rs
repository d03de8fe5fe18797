//! The built-in bugs of the databases, which can be enabled by name.
//!
//! They test the harness, which must detect each of them. A row of the table defines a bug, the
//! anomaly that it must cause, and the arguments of a run that shows it. Many are like a bug or a
//! behaviour of real systems, which the row names.

/// Defines [`Bug`] and [`ALL`] from one table. A row contains a description, the variant, its name
/// on the command line, its counterpart in a real system, the anomaly that clients observe, and the
/// arguments of `quorate run` that show it if the defaults do not suffice.
macro_rules! bugs {
    ($($target:literal {$(
        $(#[doc = $line:literal])+
        $bug:ident $name:literal $(like $counterpart:literal)? causes $anomaly:literal
            $(with $run_args:literal)?;
    )+})+) => {
        /// A built-in bug.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum Bug {$($(
            $(#[doc = $line])+
            $(#[doc = concat!("\n\nCounterpart: ", $counterpart)])?
            $bug,
        )+)+}

        /// All built-in bugs, in the order of [`Bug`].
        pub static ALL: LazyLock<Vec<Entry>> = LazyLock::new(|| {
            vec![$($(Entry {
                bug: Bug::$bug,
                name: $name,
                target: $target,
                description: concat!($($line),+).trim_start(),
                anomaly: $anomaly,
                // The table lasts as long as the program.
                run_args: Vec::leak(concat!($($run_args)?).split_whitespace().collect()),
            },)+)+]
        });
    };
}

mod table;

pub use table::{ALL, Bug};

/// The description of a built-in bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The bug.
    pub bug: Bug,
    /// Its name on the command line.
    pub name: &'static str,
    /// The target that has the bug.
    pub target: &'static str,
    /// The defect, in one sentence.
    pub description: &'static str,
    /// The anomaly that clients observe.
    pub anomaly: &'static str,
    /// The arguments of `quorate run` that show it; empty if the defaults suffice.
    pub run_args: &'static [&'static str],
}

/// Returns the bugs of a target.
pub fn of(target: &str) -> impl Iterator<Item = &'static Entry> + use<'_> {
    ALL.iter().filter(move |entry| entry.target == target)
}

impl Bug {
    /// Returns the description of the bug.
    pub fn entry(self) -> &'static Entry {
        &ALL[self as usize]
    }

    /// Returns the name on the command line.
    pub fn name(self) -> &'static str {
        self.entry().name
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_lists_each_bug_once() {
        for entry in ALL.iter() {
            assert_eq!(entry.bug.entry(), entry);
            assert_eq!(ALL.iter().find(|it| it.name == entry.name), Some(entry));
            let json = serde_json::to_value(entry.bug).unwrap();
            assert_eq!(json, entry.name, "plans and the command line use the same name");
            assert!(entry.description.ends_with('.') && !entry.anomaly.is_empty());
        }
        assert_eq!(of("raft-kv").count(), 27);
        assert_eq!(of("paxos-kv").count(), 7);
        assert_eq!(of("shards").count(), 18);
        assert_eq!(of("queue").count(), 3);
        assert_eq!(of("events").count(), 10);
        assert_eq!(of("stream").count(), 7);
        assert_eq!(of("chunks").count(), 12);
        assert_eq!(of("saga-orders").count(), 9);
        assert_eq!(of("eventual").count(), 7);
    }
}
