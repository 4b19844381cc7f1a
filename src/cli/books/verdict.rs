//! What an audit has found, for programs and for people.

use kassa_books::audit::{Finding, Verdict};
use kassa_books::shapes;
use kassa_contract::text;
use serde_json::json;

pub fn as_json(verdict: &Verdict) -> String {
    let Verdict { time, entries, items, customers, checkouts, wrong, unnamed, damaged, trimmed } = verdict;
    let wrong: Vec<Finding> = wrong.iter().map(|(account, problem)| Finding { account, problem }).collect();
    let verdict = json!({
        "balanced": verdict.is_clean(), "time": shapes::time(*time), "entries": entries, "items": items, "customers": customers,
        "checkouts": checkouts, "wrong": wrong, "unnamed": unnamed, "damaged": damaged,
        "trimmed": trimmed.map(shapes::time),
    });
    verdict.to_string()
}

pub fn as_text(verdict: &Verdict) -> String {
    let Verdict { time, entries, items, customers, checkouts, wrong, unnamed, damaged, trimmed } = verdict;
    let mut lines: Vec<String> = damaged.iter().map(|what| text::escape(what).into_owned()).collect();
    if *entries == 0 && !damaged.is_empty() {
        lines.push("the books cannot be read".to_owned());
        return lines.join("\n");
    }
    lines.extend(wrong.iter().map(|(it, problem)| {
        format!("{} \"{}\": {}", it.r#type, text::escape(&it.id), text::escape(problem))
    }));
    lines.extend((*unnamed > 0).then(|| format!("and {unnamed} more findings")));
    lines.push(format!(
        "read {entries} entries of {items} items and {customers} customers, with {checkouts} checkouts"
    ));
    lines.extend(trimmed.map(|time| {
        format!(
            "the ledger is trimmed up to {}: the balances of that time are taken as given",
            shapes::time(time)
        )
    }));
    let result = match (verdict.is_clean(), wrong.len()) {
        (true, _) => "the books balance".to_owned(),
        (false, 1) => "the books do NOT balance: 1 account is wrong".to_owned(),
        (false, count) => format!("the books do NOT balance: {count} accounts are wrong"),
    };
    lines.push(format!("{result} as of {}", shapes::time(*time)));
    lines.join("\n")
}
