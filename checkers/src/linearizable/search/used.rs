//! Sets of used crashed calls, identified by small numbers that can be compared fast.
//!
//! A class is given here by its position in `Slots::crashed`. Only [`Replacements`] also knows the
//! number of the class in the timeline.

use crate::FxMap;

/// Interned sets of used crashed calls: each is a sorted list of (class, count).
#[derive(Default)]
pub(super) struct UsedCrashed {
    lists: Vec<Box<[(u32, u32)]>>,
    /// The sum of the counts in each list.
    totals: Vec<u32>,
    /// Each list in packed form, if it fits.
    packed: Vec<Option<Packed>>,
    ids: FxMap<Box<[(u32, u32)]>, u32>,
    /// A cache: the list that results from adding one call of a class to a list.
    longer: FxMap<(u32, u32), u32>,
    bytes: usize,
}

/// The maximum number of classes that can replace others in one comparison. Beyond it, dominance
/// is not detected.
const DOMINANCE_MAX: usize = 8;

/// The counts of the first classes, one byte each. The highest bit of each byte is never set.
#[derive(Clone, Copy)]
struct Packed([u64; WORDS]);

const WORDS: usize = 4;
/// The number of classes that have a byte.
const PACKED: usize = WORDS * 8;
/// The highest bit of each byte.
const HIGH: u64 = 0x8080_8080_8080_8080;

impl Packed {
    /// Packs a list if every class has a byte and every count fits.
    fn of(list: &[(u32, u32)]) -> Option<Packed> {
        let mut words = [0; WORDS];
        for (class, count) in list {
            let (class, count) = (*class as usize, u64::from(*count));
            if class >= PACKED || count > 127 {
                return None;
            }
            words[class / 8] |= count << (class % 8 * 8);
        }
        Some(Packed(words))
    }

    /// Returns the highest bits of those bytes in which this has a larger count than `other`.
    fn more_than(&self, other: &Packed) -> [u64; WORDS] {
        // Setting the highest bit of each byte prevents a borrow from the next one. The bit
        // remains set if the byte was large enough.
        std::array::from_fn(|at| !((other.0[at] | HIGH) - self.0[at]) & HIGH)
    }
}

/// The classes of crashed calls that can do everything that other classes can.
#[derive(Default)]
pub(super) struct Replacements {
    /// For each class in `Slots::crashed`, the number in the timeline of the class that can replace
    /// it.
    list: Vec<Option<u32>>,
    /// The position in `Slots::crashed` of each class, by its number in the timeline.
    places: FxMap<u32, u32>,
    /// The highest bits of the bytes of those classes that no other can replace.
    lacking: [u64; PACKED / 8],
}

impl Replacements {
    pub(super) fn add(&mut self, class: u32, stand_in: Option<u32>) {
        self.places.insert(class, self.list.len() as u32);
        self.list.push(stand_in);
        let mut lacking = [0; PACKED / 8];
        for place in (0..PACKED).filter(|place| self.of(*place as u32).is_none()) {
            lacking[place / 8] |= 0x80 << (place % 8 * 8);
        }
        self.lacking = lacking;
    }

    /// Returns whether any of these classes, given by the highest bits of their bytes, has no
    /// replacement.
    fn any_lacks(&self, places: &[u64; PACKED / 8]) -> bool {
        self.lacking.iter().zip(places).any(|(lacking, places)| lacking & places != 0)
    }

    /// Returns the position of the class that can replace the one at `place`, if a call of it has
    /// crashed.
    fn of(&self, place: u32) -> Option<u32> {
        let class = *self.list.get(place as usize)?;
        self.places.get(&class?).copied()
    }
}

impl UsedCrashed {
    pub(super) const NONE: u32 = 0;

    pub(super) fn new() -> UsedCrashed {
        let mut used = UsedCrashed::default();
        used.intern(Box::new([]));
        used
    }

    pub(super) fn count(&self, id: u32, class: u32) -> u32 {
        let list = &self.lists[id as usize];
        list.binary_search_by_key(&class, |(class, _)| *class).map_or(0, |at| list[at].1)
    }

    /// Returns the list `id` with one more call of `class`.
    pub(super) fn plus(&mut self, id: u32, class: u32) -> u32 {
        if let Some(longer) = self.longer.get(&(id, class)) {
            return *longer;
        }
        let mut list = self.lists[id as usize].to_vec();
        match list.binary_search_by_key(&class, |(class, _)| *class) {
            Ok(at) => list[at].1 += 1,
            Err(at) => list.insert(at, (class, 1)),
        }
        let longer = self.intern(list.into());
        self.longer.insert((id, class), longer);
        longer
    }

    /// Returns the total number of calls in the list `id`.
    pub(super) fn total(&self, id: u32) -> u32 {
        self.totals[id as usize]
    }

    /// Returns whether the crashed calls that `a` left unused can do everything that those left
    /// by `b` can. This holds if `a` used no more calls of any class, or if it left enough calls
    /// that can replace them.
    pub(super) fn within(&self, a: u32, b: u32, replacements: &Replacements) -> bool {
        if a == b {
            return true;
        }
        // For each call that only `a` used, only `b` used a replacement, so `a` cannot have used
        // more calls in total.
        if self.total(a) > self.total(b) {
            return false;
        }
        if let (Some(few), Some(many)) = (&self.packed[a as usize], &self.packed[b as usize]) {
            let more = few.more_than(many);
            if more == [0; WORDS] {
                return true;
            }
            if replacements.any_lacks(&more) {
                return false;
            }
        }
        self.within_by_dominance(a, b, replacements)
    }

    /// Decides the same class by class, without the packed form.
    fn within_by_dominance(&self, a: u32, b: u32, replacements: &Replacements) -> bool {
        let (mut standing, mut rest) = ([(0, 0); DOMINANCE_MAX], &self.lists[b as usize][..]);
        let mut kinds = 0;
        for (class, count) in &self.lists[a as usize] {
            let before = rest.iter().take_while(|(other, _)| other < class).count();
            rest = &rest[before..];
            let taken = rest.first().filter(|(other, _)| other == class).map_or(0, |(_, n)| *n);
            let more = count.saturating_sub(taken);
            if more == 0 {
                continue;
            }
            let Some(other) = replacements.of(*class) else { return false };
            match standing[..kinds].iter_mut().find(|(class, _)| *class == other) {
                Some((_, needed)) => *needed += more,
                None if kinds == DOMINANCE_MAX => return false,
                None => {
                    standing[kinds] = (other, more);
                    kinds += 1;
                }
            }
        }
        let left = |class| self.count(b, class).saturating_sub(self.count(a, class));
        standing[..kinds].iter().all(|(class, needed)| *needed <= left(*class))
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes + self.longer.capacity() * 16
    }

    fn intern(&mut self, list: Box<[(u32, u32)]>) -> u32 {
        if let Some(id) = self.ids.get(&list) {
            return *id;
        }
        let id = self.lists.len() as u32;
        self.bytes += 2 * (list.len() * 8 + 24) + 4 + size_of::<Option<Packed>>();
        self.totals.push(list.iter().map(|(_, count)| count).sum());
        self.packed.push(Packed::of(&list));
        self.ids.insert(list.clone(), id);
        self.lists.push(list);
        id
    }
}

#[cfg(test)]
mod tests {
    use super::super::slots::Slots;
    use super::*;

    #[test]
    fn subsets_of_crashed_calls_dominate() {
        let mut used = UsedCrashed::new();
        let one = used.plus(UsedCrashed::NONE, 7);
        let two = used.plus(one, 7);
        let other = used.plus(UsedCrashed::NONE, 5);
        let both = used.plus(other, 7);
        let within = |a, b| used.within(a, b, &Replacements::default());
        assert!(within(UsedCrashed::NONE, one) && within(one, two) && within(one, both));
        assert!(!within(two, both) && !within(other, two));
        assert_eq!(both, used.plus(one, 5));
        assert_eq!([used.total(UsedCrashed::NONE), used.total(two), used.total(both)], [0, 2, 2]);
    }

    #[test]
    fn using_a_replaceable_call_dominates() {
        let mut slots = Slots::<1>::new(0);
        slots.crash(0, 40, Some(41)); // Position 0: class 41 can replace it.
        slots.crash(1, 41, None); // Position 1.
        let mut used = UsedCrashed::new();
        let (weak, strong) = (used.plus(UsedCrashed::NONE, 0), used.plus(UsedCrashed::NONE, 1));
        assert!(used.within(weak, strong, &slots.replacements));
        assert!(!used.within(strong, weak, &slots.replacements));
        let weak_twice = used.plus(weak, 0);
        assert!(!used.within(weak_twice, strong, &slots.replacements));
    }

    #[test]
    fn packed_sets_agree_with_lists() {
        let mut slots = Slots::<1>::new(0);
        // More classes than there are bytes; the first four even ones have a replacement.
        for class in 0..PACKED as u32 + 2 {
            slots.crash(class, class, (class < 8 && class % 2 == 0).then_some(class + 1));
        }
        let mut used = UsedCrashed::new();
        let mut ids = vec![UsedCrashed::NONE];
        for class in [0, 1, 7, 8, PACKED as u32 - 1, PACKED as u32] {
            let more: Vec<u32> = ids.iter().map(|id| used.plus(*id, class)).collect();
            ids.extend(more);
        }
        let many = (0..200).fold(UsedCrashed::NONE, |id, _| used.plus(id, 7));
        ids.extend([many, used.plus(many, 1), used.plus(ids[1], 0)]);
        let (mut within, mut not) = (0, 0);
        for a in &ids {
            for b in &ids {
                let slow = used.total(*a) <= used.total(*b)
                    && used.within_by_dominance(*a, *b, &slots.replacements);
                assert_eq!(used.within(*a, *b, &slots.replacements), slow, "{a} {b}");
                *if slow { &mut within } else { &mut not } += 1;
            }
        }
        assert!(within > 700 && not > 1000, "{within} {not}");
    }
}
