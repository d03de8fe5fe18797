//! Items sorted into groups, in one array, by counting sort.

/// Items ordered by group. Within a group they keep their original order.
#[derive(Clone, Debug)]
pub(crate) struct Grouped<T> {
    /// The index of the first item of each group, and the end of the last group.
    starts: Vec<u32>,
    items: Vec<T>,
}

impl<T: Clone> Grouped<T> {
    /// Groups `items`, each given with the number of its group. Iterates over them twice: once to
    /// count them, and once to place them. O(groups + items).
    pub(crate) fn new<I: Iterator<Item = (u32, T)>>(groups: usize, items: impl Fn() -> I) -> Self {
        Grouped::counted(groups, items().map(|(group, _)| group), items())
    }

    /// Like [`Grouped::new`], if the `numbers` of the groups are cheaper to list by themselves.
    pub(crate) fn counted(
        groups: usize,
        numbers: impl Iterator<Item = u32>,
        items: impl Iterator<Item = (u32, T)>,
    ) -> Self {
        // Shifted by one: `starts[group + 1]` is where the group's next item goes, and in the end
        // where the group ends.
        let mut starts = vec![0_u32; groups + 2];
        numbers.for_each(|group| starts[group as usize + 2] += 1);
        for at in 2..starts.len() {
            starts[at] += starts[at - 1];
        }
        let count = starts.pop().unwrap_or(0) as usize;
        let mut items = items.peekable();
        let mut sorted = items.peek().map_or_default(|(_, any)| vec![any.clone(); count]);
        items.for_each(|(group, item)| {
            let next = &mut starts[group as usize + 1];
            sorted[*next as usize] = item;
            *next += 1;
        });
        Grouped { starts, items: sorted }
    }
}

impl<T> Default for Grouped<T> {
    fn default() -> Self {
        Grouped { starts: vec![0], items: Vec::new() }
    }
}

impl<T> Grouped<T> {
    /// Adds a group at the end, and returns its number.
    pub(crate) fn push(&mut self, items: impl IntoIterator<Item = T>) -> u32 {
        self.items.extend(items);
        self.starts.push(self.items.len() as u32);
        self.count() as u32 - 1
    }

    /// Sorts the items of each group.
    pub(crate) fn sorted(mut self) -> Self
    where
        T: Ord,
    {
        for ends in self.starts.windows(2) {
            self.items[ends[0] as usize..ends[1] as usize].sort_unstable();
        }
        self
    }

    /// Returns the positions of a group's items among all items.
    pub(crate) fn range(&self, group: u32) -> std::ops::Range<u32> {
        self.starts[group as usize]..self.starts[group as usize + 1]
    }

    /// Returns the number of groups.
    pub(crate) fn count(&self) -> usize {
        self.starts.len() - 1
    }

    /// Returns the items of a group.
    pub(crate) fn of(&self, group: u32) -> &[T] {
        let group = group as usize;
        &self.items[self.starts[group] as usize..self.starts[group + 1] as usize]
    }

    /// Iterates over all groups, in order.
    pub(crate) fn groups(&self) -> impl ExactSizeIterator<Item = &[T]> {
        (0..self.count() as u32).map(|group| self.of(group))
    }

    /// Returns all items, group by group.
    pub(crate) fn items(&self) -> &[T] {
        &self.items
    }
}

/// Sorts items and removes repetitions.
pub(crate) fn distinct<T: Ord>(mut items: Vec<T>) -> Vec<T> {
    items.sort_unstable();
    items.dedup();
    items
}

/// Returns the entries of a sorted list that have this key.
pub(crate) fn with_key<'a, K: Ord, V>(sorted: &'a [(K, V)], key: &K) -> &'a [(K, V)] {
    let rest = &sorted[sorted.partition_point(|entry| entry.0 < *key)..];
    &rest[..rest.partition_point(|entry| entry.0 == *key)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_keep_their_order_within_a_group() {
        let items = [(2, 'a'), (0, 'b'), (2, 'c'), (3, 'd'), (0, 'e')];
        let grouped = Grouped::new(5, || items.into_iter());
        let groups: Vec<String> = grouped.groups().map(|group| group.iter().collect()).collect();
        assert_eq!(groups, ["be", "", "ac", "d", ""]);
        let none = Grouped::new(2, std::iter::empty::<(u32, u8)>);
        assert_eq!((none.count(), none.of(1), none.items()), (2, &[][..], &[][..]));
    }
}
