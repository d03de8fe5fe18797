//! Mixes generators at random.

use super::{Context, Generator, Next};
use quorate_checkers::history::Event;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

/// The generator that [`mix`] returns.
pub struct Mix {
    choices: Vec<Box<dyn Generator>>,
    /// The generator of the next operation, chosen in advance so that repeated questions do not
    /// change the choice.
    chosen: usize,
    rng: ChaCha8Rng,
}

/// Takes each operation from a generator that is chosen uniformly at random. Generators that are
/// done are removed. While the chosen one is pending, the mixture is pending too.
pub fn mix(seed: Seed, generators: Vec<Box<dyn Generator>>) -> Mix {
    let mut mix = Mix { choices: generators, chosen: 0, rng: seed.stream("mix") };
    mix.draw();
    mix
}

impl Mix {
    fn draw(&mut self) {
        if !self.choices.is_empty() {
            self.chosen = self.rng.random_range(0..self.choices.len() as u64) as usize;
        }
    }
}

impl Generator for Mix {
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next {
        while let Some(generator) = self.choices.get_mut(self.chosen) {
            match generator.next(context, allowed) {
                Next::Done => drop(self.choices.remove(self.chosen)),
                pending @ Next::Pending(_) => return pending,
                op @ Next::Op { .. } => {
                    self.draw();
                    return op;
                }
            }
            self.draw();
        }
        Next::Done
    }

    fn update(&mut self, context: &Context<'_>, thread: usize, event: &Event) {
        for generator in &mut self.choices {
            generator.update(context, thread, event);
        }
    }
}
