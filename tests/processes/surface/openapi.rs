//! What generators of clients need of the OpenAPI document.

use serde_json::{Value, json};
use std::collections::BTreeSet;

fn document() -> Value {
    serde_json::to_value(kassa_api::document()).unwrap()
}

#[test]
fn each_operation_has_an_id_of_its_own() {
    let (document, mut ids) = (document(), BTreeSet::new());
    for operation in
        document["paths"].as_object().unwrap().values().flat_map(|path| path.as_object().unwrap().values())
    {
        assert!(ids.insert(operation["operationId"].as_str().unwrap()), "{}", operation["operationId"]);
    }
    let status = &document["paths"]["/payment/status/{user_id}/{order_id}"];
    assert_eq!(status["get"]["operationId"], "payment_status_user_id_order_id");
    assert_eq!(
        ids.iter().filter(|id| id.ends_with("_post")).collect::<Vec<_>>(),
        [&"payment_status_user_id_order_id_post"]
    );
}

#[test]
fn no_schema_is_a_boolean_and_a_line_is_still_a_pair() {
    let document = document();
    assert!(!document.to_string().contains(r#""items":false"#));
    let line = &document["components"]["schemas"]["Order"]["properties"]["items"]["items"];
    assert_eq!([&line["minItems"], &line["maxItems"]], [&json!(2); 2]);
    assert_eq!([&line["prefixItems"][0]["type"], &line["prefixItems"][1]["type"]], ["string", "integer"]);
}

#[test]
fn amounts_have_the_format_money_in_requests_and_answers() {
    let document = document();
    let format = |pointer| document["components"]["schemas"].pointer(&format!("{pointer}/format")).cloned();
    for amount in [
        "/PlacedOrder/properties/total",
        "/Entry/properties/currency_delta",
        "/ItemAccount/properties/prices/additionalProperties",
        "/NewPrice/properties/price",
        "/NewPrice/properties/prices/additionalProperties",
        "/SalesRow/properties/sales",
    ] {
        assert_eq!(format(amount), Some("money".into()), "{amount}");
    }
    assert_eq!(format("/ItemAccount/properties/prices/propertyNames"), None);
}
