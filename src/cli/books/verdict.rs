//! Formats the result of an audit, as JSON or as text.

use kassa_books::audit::{Finding, Verdict};
use kassa_books::shapes;
use kassa_contract::text;
use serde::Serialize;
use serde_json::{Value, json};

pub fn as_json(verdict: &Verdict) -> String {
    /// The JSON output. The findings in `wrong` are serialized directly, because there may be many, and converting them
    /// to a [`Value`] would take ten times the memory.
    #[derive(Serialize)]
    struct Shown<'a> {
        #[serde(flatten)]
        summary: Value,
        wrong: Vec<Finding<'a>>,
    }

    let Verdict { time, entries, items, customers, checkouts, wrong, unnamed, damaged, trimmed, period } =
        verdict;
    let wrong = wrong.iter().map(|(account, problem)| Finding { account, problem }).collect();
    let (from, to) = period.as_ref().map(|it| (shapes::time(it.start), shapes::time(it.end))).unzip();
    let summary = json!({
        "balanced": verdict.is_clean(), "time": shapes::time(*time), "entries": entries, "items": items, "customers": customers,
        "checkouts": checkouts, "unnamed": unnamed, "damaged": damaged, "trimmed": trimmed.map(shapes::time),
        "from": from, "to": to, "taken_as_given": taken_as_given(verdict),
    });
    serde_json::to_string(&Shown { summary, wrong }).expect("a verdict is JSON")
}

/// A sentence for each thing that the audit has not checked, because the ledger is trimmed, or `--from` or `--to`
/// limited the audit.
fn taken_as_given(verdict: &Verdict) -> Vec<String> {
    let mut sentences = Vec::new();
    if let Some(time) = verdict.trimmed.map(shapes::time) {
        sentences.push(format!(
            "the ledger is trimmed up to {time}: the balances of that time are taken as given"
        ));
    }
    if let Some(from) = verdict.period.as_ref().map(|period| shapes::time(period.start)) {
        sentences.push(format!(
            "the balances, orders and payments of carts from before {from} are taken as given"
        ));
        sentences.push(
            "the stored accounts and orders, and their totals of held and committed units, are taken as given: \
             only an audit without --from and --to checks them"
                .to_owned(),
        );
    }
    sentences
}

pub fn as_text(verdict: &Verdict) -> String {
    let Verdict { time, entries, items, customers, checkouts, wrong, unnamed, damaged, period, .. } = verdict;
    let mut lines: Vec<String> = damaged.iter().map(|what| text::escape(what).into_owned()).collect();
    if *entries == 0 && !damaged.is_empty() {
        lines.push("the books cannot be read".to_owned());
        return lines.join("\n");
    }
    lines.extend(
        wrong
            .iter()
            .map(|(it, problem)| format!("{} {}: {}", it.r#type, text::quote(&it.id), text::escape(problem))),
    );
    lines.extend((*unnamed > 0).then(|| format!("and {unnamed} more findings")));
    lines.push(format!(
        "read {entries} entries of {items} items and {customers} customers, with {checkouts} checkouts"
    ));
    lines.extend(taken_as_given(verdict));
    let result = match (verdict.is_clean(), wrong.len()) {
        (true, _) => "the books balance".to_owned(),
        (false, 1) => "the books do NOT balance: 1 account is wrong".to_owned(),
        (false, count) => format!("the books do NOT balance: {count} accounts are wrong"),
    };
    lines.push(match period {
        Some(period) => {
            format!("{result} from {} until {}", shapes::time(period.start), shapes::time(period.end))
        }
        None => format!("{result} as of {}", shapes::time(*time)),
    });
    lines.join("\n")
}
