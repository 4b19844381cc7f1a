//! What a pod that is tortured can be told on its standard input.

use std::fmt;
use std::str::FromStr;

/// Far more than any fault that teaches something; keeps sums of times far from their ends.
const MILLIS_MAX: u64 = 3_600_000;
/// A clock faster than this is broken, and says nothing of a protocol.
const RATE_PERCENT_MAX: u64 = 10_000;

/// One line of it. Each but a jump lasts until `heal`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PodFault {
    /// Nothing reaches that pod: what is sent waits, dials fail.
    CutOut(u16),
    /// Nothing of that pod is heard.
    CutIn(u16),
    /// What is sent to that pod is on its way for so many to twice so many milliseconds longer.
    SlowLink(u16, u64),
    /// Every commit that syncs takes so many milliseconds longer.
    SlowDisk(u64),
    /// The clock runs at this percentage of its rate.
    ClockRate(u64),
    /// The clock is ahead by so many milliseconds more; that stays, as clocks do not go back.
    ClockJump(u64),
    Heal,
}

impl fmt::Display for PodFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CutOut(pod) => write!(f, "cut-out {pod}"),
            Self::CutIn(pod) => write!(f, "cut-in {pod}"),
            Self::SlowLink(pod, millis) => write!(f, "slow-link {pod} {millis}"),
            Self::SlowDisk(millis) => write!(f, "slow-disk {millis}"),
            Self::ClockRate(percent) => write!(f, "clock-rate {percent}"),
            Self::ClockJump(millis) => write!(f, "clock-jump {millis}"),
            Self::Heal => f.write_str("heal"),
        }
    }
}

impl FromStr for PodFault {
    type Err = String;

    fn from_str(line: &str) -> Result<Self, String> {
        let pod = |word: &str| word.parse().map_err(|_| format!("there is no pod {word}"));
        let number = |word: &str, max: u64| {
            let number = word.parse().ok().filter(|&number| number <= max);
            number.ok_or_else(|| format!("{word} is not a number from 0 to {max}"))
        };
        Ok(match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["cut-out", peer] => Self::CutOut(pod(peer)?),
            ["cut-in", peer] => Self::CutIn(pod(peer)?),
            ["slow-link", peer, millis] => Self::SlowLink(pod(peer)?, number(millis, MILLIS_MAX)?),
            ["slow-disk", millis] => Self::SlowDisk(number(millis, MILLIS_MAX)?),
            ["clock-rate", percent] => Self::ClockRate(number(percent, RATE_PERCENT_MAX)?),
            ["clock-jump", millis] => Self::ClockJump(number(millis, MILLIS_MAX)?),
            ["heal"] => Self::Heal,
            _ => return Err(format!("`{line}` is no fault that a pod can be given")),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_is_understood_as_it_is_told() {
        let faults =
            [PodFault::CutOut(1), PodFault::CutIn(2), PodFault::SlowLink(1, 30), PodFault::SlowDisk(7)];
        for fault in
            faults.into_iter().chain([PodFault::ClockRate(50), PodFault::ClockJump(9), PodFault::Heal])
        {
            assert_eq!(fault.to_string().parse(), Ok(fault));
        }
        for line in ["", "cut-out", "cut-in x", "slow-disk -1", "slow-disk 3600001", "explode"] {
            assert!(line.parse::<PodFault>().is_err(), "{line}");
        }
    }
}
