//! The report's sums of invoices, offsets, failures and payments.

use kassa_contract::orders::Via;
use kassa_contract::sales::DebtSums;
use serde_json::Value;

/// Each sum's key in JSON, its label in the text, and its value.
fn columns(sums: &DebtSums) -> [(&'static str, &'static str, String); 7] {
    [
        ("sold_invoiced", "sold on invoice", sums.invoiced.to_string()),
        ("refunded_offset", "refunds offset", sums.offset.to_string()),
        ("voided_offset", "offsets voided", sums.voided_offset.to_string()),
        ("refunds_failed", "refunds failed", sums.failed.to_string()),
        ("provider_payments", "paid via provider", sums.show_payments(Via::Provider)),
        ("wallet_payments", "paid via wallet", sums.show_payments(Via::Wallet)),
        ("other_payments", "paid via other", sums.show_payments(Via::Other)),
    ]
}

/// Adds the sums to the JSON object of their currency.
pub fn add_to_json(mut object: Value, sums: Option<&DebtSums>) -> Value {
    for (key, _, sum) in columns(sums.unwrap_or(&DebtSums::default())) {
        object[key] = sum.into();
    }
    object
}

/// A currency without such sums gets no rows.
pub fn rows(sums: Option<&DebtSums>) -> impl Iterator<Item = String> {
    sums.into_iter().flat_map(columns).map(|(_, label, sum)| format!("  {label:<21} {sum}"))
}
