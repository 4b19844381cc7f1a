//! The OpenAPI document still says all that a released one said.

use kassa_testkit::released::assert_kept;
use serde_json::Value;
use std::collections::BTreeSet;

/// Text for people, unless it names a property of a schema.
const PROSE: [&str; 5] = ["description", "summary", "title", "example", "version"];

#[test]
fn the_document_keeps_all_operations_and_schemas() {
    let today = facts(&kassa_api::document().to_json().unwrap());
    assert_kept("surface/openapi.json", |text| {
        let released = facts(text);
        let is_of_released_operation = |fact: &&String| {
            let operation = fact.split(" parameters ").next().unwrap();
            released.iter().any(|known| known.starts_with(&format!("{operation} ")))
        };
        let demands = today
            .difference(&released)
            .filter(|fact| fact.starts_with(" paths ") && fact.ends_with(" required = true"));
        let demands = demands.filter(is_of_released_operation).map(|fact| format!("newly:{fact}"));
        released.difference(&today).map(|fact| fact.trim_start().to_owned()).chain(demands).collect()
    });
}

/// Each value of the document, behind the way to it.
fn facts(document: &str) -> BTreeSet<String> {
    let mut facts = BTreeSet::new();
    add("", &serde_json::from_str(document).unwrap(), &mut facts);
    facts
}

fn add(path: &str, value: &Value, facts: &mut BTreeSet<String>) {
    match value {
        // The examples of a status are named after its codes. Their values are text for people.
        Value::Object(examples) if path.ends_with(" examples") => {
            facts.extend(examples.keys().map(|code| format!("{path} {code}")));
        }
        Value::Array(_) if path.ends_with(" examples") => {}
        Value::Object(fields) => {
            let is_prose = |name: &str| PROSE.contains(&name) && !path.ends_with(" properties");
            for (name, field) in fields.iter().filter(|(name, _)| !is_prose(name)) {
                add(&format!("{path} {name}"), field, facts);
            }
        }
        Value::Array(elements) => {
            for (index, element) in elements.iter().enumerate() {
                // Only the order of a tuple's parts matters.
                let path = match element.get("name").and_then(Value::as_str) {
                    Some(parameter) => format!("{path} {parameter}"),
                    None if path.ends_with(" prefixItems") => format!("{path} {index}"),
                    None => path.to_owned(),
                };
                add(&path, element, facts);
            }
        }
        // A pattern may gain a whole alternative, as a list of allowed values may gain a value.
        Value::String(pattern) if path.ends_with(" pattern") => {
            let alternatives = pattern.replace("$|^", "$\n^");
            facts.extend(alternatives.lines().map(|alternative| format!("{path} = {alternative}")));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
            facts.insert(format!("{path} = {value}"));
        }
    }
}
