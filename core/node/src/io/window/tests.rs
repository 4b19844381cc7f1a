use super::*;
use kassa_protocols::ids::Module;
use xxhash_rust::xxh3::xxh3_64;

const SHARD: Shard = Shard::new(Module::Stock, 0);
const MBIT: u64 = 125_000;
const SECOND_US: u64 = 1_000_000;

fn window() -> Window {
    Window::new(Time(0), &Limits::default())
}

/// Lets `senders` fill one link of `rate` bytes a second for a minute. `round_trip_ms` gives its round trip at each millisecond.
/// Returns, for the second half of that minute, the percentage of the rate that was used, and the longest queue in milliseconds.
fn fill(senders: usize, rate: u64, round_trip_ms: impl Fn(u64) -> u64) -> (u64, u64) {
    let mut windows: Vec<Window> = (0..senders).map(|_| window()).collect();
    let mut answers: VecDeque<(u64, usize, Time)> = VecDeque::new();
    let (mut free_at_us, mut carried, mut longest_us) = (0, 0, 0);
    for now_us in (0..60 * SECOND_US).step_by(1_000) {
        while let Some((_, sender, sent)) = answers.pop_front_if(|(at_us, ..)| *at_us <= now_us) {
            windows[sender].handle_answer(Time(now_us), sent);
        }
        for (sender, window) in windows.iter_mut().enumerate() {
            window.wait(Turn::Chunk);
            while let Some(turn) = window.next_turn() {
                let bytes = window.turn_bytes(turn).min(Limits::default().copy_part_bytes);
                window.count(bytes);
                window.wait(turn);
                free_at_us = free_at_us.max(now_us) + bytes as u64 * SECOND_US / rate;
                let marker = window.mark(Time(now_us), true).expect("a turn is marked");
                answers.push_back((free_at_us + 1_000 * round_trip_ms(now_us / 1_000), sender, marker));
                if now_us >= 30 * SECOND_US {
                    carried += bytes as u64;
                    longest_us = longest_us.max(free_at_us - now_us);
                }
            }
            window.end_round();
        }
    }
    (100 * carried / (30 * rate), longest_us / 1_000)
}

#[test]
fn a_link_stays_busy_and_its_queue_short() {
    for (senders, mbit, round_trip_ms) in
        [(1, 2, 1), (2, 2, 1), (4, 4, 1), (2, 4, 300), (1, 100, 1), (1, 100, 300)]
    {
        let (used_percent, queue_ms) = fill(senders, mbit * MBIT, |_| round_trip_ms);
        let case =
            format!("{senders} at {mbit} Mbit/s and {round_trip_ms} ms: {used_percent} %, {queue_ms} ms");
        assert!(used_percent >= 80 && queue_ms < 250 + round_trip_ms, "{case}");
    }
}

#[test]
fn a_link_that_gets_longer_is_not_throttled() {
    let (used_percent, _) = fill(1, 100 * MBIT, |ms| if ms < 5_000 { 1 } else { 300 });
    assert!(used_percent >= 80, "{used_percent} %");
}

/// A round trip of 10 ms, which after five seconds begins to take another value of this range every 100 ms.
fn varying(seed: u64, (shortest_ms, longest_ms): (u64, u64)) -> impl Fn(u64) -> u64 {
    move |ms| {
        let drawn = xxh3_64(&((seed << 32) + ms / 100).to_le_bytes());
        if ms < 5_000 { 10 } else { shortest_ms + drawn % (longest_ms - shortest_ms + 1) }
    }
}

#[test]
fn a_link_whose_round_trip_begins_to_vary_is_not_throttled() {
    const SEEDS: u64 = 8;
    let ranges_ms = [(40, 170), (0, 200), (30, 230), (60, 260), (80, 280), (100, 300)];
    // A single minute's result depends much on when the short round trips come.
    let mean = |range| (0..SEEDS).map(|seed| fill(1, 20 * MBIT, varying(seed, range)).0).sum::<u64>() / SEEDS;
    let used_percent = ranges_ms.map(mean);
    assert!(used_percent.iter().all(|used| *used >= 40), "{used_percent:?} %");
}

/// Lets a single shard answer one request after the other, each with all that its turn allows. Returns the last answer's size.
fn last_answer_bytes(round_trips_ms: impl IntoIterator<Item = u64>) -> usize {
    let (mut window, mut now, mut bytes) = (window(), Time(0), 0);
    for round_trip_ms in round_trips_ms {
        window.wait(Turn::Answer(SHARD));
        let turn = window.next_turn().expect("the link is empty");
        bytes = window.turn_bytes(turn);
        window.count(bytes);
        let marker = window.mark(now, true).expect("a turn is marked");
        window.end_round();
        now = now + Span::from_millis(round_trip_ms);
        window.handle_answer(now, marker);
    }
    bytes
}

#[test]
fn the_answers_of_a_single_shard_double_in_each_round_trip() {
    assert_eq!(last_answer_bytes([300; 5]), 16 * Limits::default().in_flight_bytes_min);
}

#[test]
fn late_answers_shrink_a_window_only_after_a_second() {
    let after_late = |count| last_answer_bytes([10; 5].into_iter().chain(vec![200; count]));
    assert_eq!(after_late(5), after_late(1));
    assert!(after_late(8) < after_late(1) / 2);
}

#[test]
fn a_long_link_may_stay_at_the_longest_supported_round_trip() {
    assert_eq!(last_answer_bytes([170, 300, 300, 300, 300]), last_answer_bytes([300; 5]));
}

#[test]
fn proposals_pass_a_full_window_and_one_large_message_only_delays_them() {
    let mut window = window();
    window.count(Limits::default().in_flight_bytes_min);
    [Turn::Chunk, Turn::Entries(SHARD), Turn::Proposals(SHARD)]
        .into_iter()
        .for_each(|turn| window.wait(turn));
    assert_eq!([window.next_turn(), window.next_turn()], [Some(Turn::Proposals(SHARD)), None]);
    window.count(1 << 30);
    assert!(!window.admits_proposals());
    let marker = window.mark(Time(0), false).expect("turns are waiting");
    window.handle_answer(Time(1), marker);
    assert_eq!([window.next_turn(), window.next_turn()], [Some(Turn::Entries(SHARD)), Some(Turn::Chunk)]);
}

#[test]
fn a_marker_is_repeated_until_it_is_answered() {
    let mut window = window();
    window.count(1);
    assert_eq!(window.mark(Time(0), false), None, "a small write needs none");
    let (marker, later) = (window.mark(Time(0), true), Time(0) + MARK_AGAIN_AFTER);
    assert_eq!([window.mark(Time(1), false), window.mark(later, false)], [None, marker]);
    window.handle_answer(later, marker.expect("a turn is marked"));
    assert_eq!(window.mark(later + MARK_AGAIN_AFTER, false), None);
}

#[test]
fn a_repeated_request_is_answered_only_once_the_first_answer_has_arrived() {
    let mut window = window();
    let is_taken = |window: &mut Window, number| {
        window.hold_request((SHARD, number), Message::Leads(SHARD));
        window.take_request(SHARD).is_some()
    };
    window.count(1);
    window.answered((SHARD, 7));
    assert!(!is_taken(&mut window, 7) && is_taken(&mut window, 8));
    let marker = window.mark(Time(0), true).expect("a turn is marked");
    window.handle_answer(Time(1), marker);
    assert!(is_taken(&mut window, 7));
}
