//! Random choice as from a deck of cards: no value is repeated before all have been drawn.

use rand::Rng;
use rand::seq::SliceRandom;

/// A deck of cards; see the [module](self).
#[derive(Clone, Debug)]
pub(super) struct Deck<T> {
    cards: Vec<T>,
    dealt: usize,
}

impl<T: Copy> Deck<T> {
    /// Creates a deck, which is shuffled before the first card is dealt.
    pub(super) fn new(cards: impl IntoIterator<Item = T>) -> Self {
        let cards: Vec<T> = cards.into_iter().collect();
        let dealt = cards.len();
        Deck { cards, dealt }
    }

    /// Deals the next card, or `None` if the deck has no cards.
    pub(super) fn deal(&mut self, rng: &mut impl Rng) -> Option<T> {
        if self.dealt == self.cards.len() {
            self.cards.shuffle(rng);
            self.dealt = 0;
        }
        self.dealt += 1;
        self.cards.get(self.dealt - 1).copied()
    }
}
