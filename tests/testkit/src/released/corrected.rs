//! Where this build differs from the last release on purpose. CHANGELOG.md gives users the step for each difference.

/// A part of a recorded file's name, and the beginning of a failure that is allowed for that file.
pub const CORRECTED: &[(&str, &str)] = &[
    // `bench --json` has these under `load`, and `books.told` for the units.
    (BENCH, ".mode:"),
    (BENCH, ".clients:"),
    (BENCH, ".warm_up_seconds:"),
    (BENCH, ".items:"),
    (BENCH, ".users:"),
    (BENCH, ".orders:"),
    (BENCH, ".mix:"),
    (BENCH, ".skew:"),
    (BENCH, ".books.units_told:"),
    (COMPARE, "[].runs.1,000 items, all wanted alike[].report.books.units_told:"),
    (COMPARE, "[].runs.1,000 items, wanted as Zipf 0_99[].report.books.units_told:"),
    (COMPARE, "[].runs.a pod dies under load[].report.books.units_told:"),
    (COMPARE, "[].runs.one item, wanted by all[].report.books.units_told:"),
    (COMPARE, "[].runs.reads, while nobody buys[].report.books.units_told:"),
    // `torture --json` has `unexcused`, `told_and_failed_per_second` and `throughput_back_after_s`.
    ("surface/torture.json", ".errors_while_at_most_one_pod_was_ill"),
    ("surface/torture.json", ".bin_ms"),
    ("surface/torture.json", ".told_and_failed_per_bin"),
    ("surface/torture.json", ".after_the_faults.throughput_back_after_ms"),
    // `/lookup/user` has the wallet under `customer`, as `/v1` shows it.
    ("surface/get-lookup.json", ".state.credit:"),
    // These were raised to the lowest value that works, and are now refused.
    ("surface/keys.txt", "timing.election_ms=3:"),
    ("surface/keys.txt", "timing.election_ms=5:"),
    ("surface/keys.txt", "timing.election_ms=50:"),
    ("surface/keys.txt", "timing.dial_max_ms=1:"),
    ("surface/keys.txt", "timing.dial_max_ms=3:"),
    ("surface/keys.txt", "timing.dial_max_ms=5:"),
];

/// The three reports of `bench`.
const BENCH: &str = "surface/bench";
/// It contains reports of `bench`.
const COMPARE: &str = "surface/compare.json";
