//! The settings of a link, which say what it does with messages (frames or packets).

use crate::plan::nemesis::Packet;
use quorate_targets::sim::Delay;

/// The effects on delivered frames, which are drawn for each frame. The default has no effect.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Shaping {
    /// The delay of a frame. Delays do not change the order of frames.
    pub delay: Delay,
    /// The fraction of frames with the same delay as the previous frame.
    pub delay_correlation: f64,
    /// The fraction of frames that are lost.
    pub loss: f64,
    /// The fraction of frames that are delivered twice.
    pub duplicate: f64,
    /// The fraction of frames that later ones may overtake.
    pub reorder: f64,
    /// The fraction of frames in which one bit is flipped, but never in their length.
    pub corrupt: f64,
    /// The fraction of frames that are lost, duplicated, overtaken or corrupted exactly as the
    /// previous frame was. Such faults then come in bursts, at the same overall rates.
    pub correlation: f64,
    /// The bandwidth in bytes per second; `None` means unlimited.
    pub bytes_per_s: Option<u64>,
}

impl Default for Shaping {
    fn default() -> Self {
        Shaping::of(Packet::default())
    }
}

impl Shaping {
    /// Converts the parameters of a fault.
    pub fn of(packet: Packet) -> Shaping {
        let share = |percent: u64| percent as f64 / 100.0;
        Shaping {
            delay: packet.delay().unwrap_or(Delay::NONE),
            delay_correlation: share(packet.delay_correlation_percent),
            loss: share(packet.loss_percent),
            duplicate: share(packet.duplicate_percent),
            reorder: share(packet.reorder_percent),
            corrupt: share(packet.corrupt_percent),
            correlation: share(packet.correlation_percent),
            bytes_per_s: (packet.rate_kbit > 0).then(|| packet.rate_kbit * 1_000 / 8),
        }
    }
}

/// The settings of a link, which change together.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Behaviour {
    /// Whether frames are dropped, including those in transit.
    pub(super) is_cut: bool,
    /// How delivered frames are treated.
    pub(super) shaping: Shaping,
}
