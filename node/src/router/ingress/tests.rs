//! Tests how the ingress handles late responses.

use super::*;
use kassa_contract::request::Op;
use kassa_protocols::ids::OpId;

#[test]
fn a_late_refusal_does_not_end_a_call_that_was_stamped_anew() {
    let mut ingress = Ingress::new(1, Timing::default());
    let map = Locator { shards: 1, order_batch: &|_| None };
    let request = Request::new(Op::SubtractStock { item: "i".into(), units: 1 }, OpId(1));
    let typed = Typed::of(&request.op, request.key, 1);
    let actions = ingress.begin(Time(0), ClientId(1), (request, typed), Time(9), &map);
    let [Action::Send(id)] = actions[..] else { panic!("{actions:?}") };
    ingress.stamp(Time(0), id, Stamp { refusals: 1, ..Stamp::default() });
    let [Action::Send(again)] = ingress.handle_response(Time(0), id, Response::Stale, &map)[..] else {
        panic!("asked again")
    };
    let call = ingress.call(Time(0), again).expect("its client waits");
    assert_eq!((call.id, call.stamp), (again, Stamp::default()));
    let refused = || Response::Outcome(Outcome::Refused(Refusal::OutOfStock("i".into())));
    assert!(ingress.handle_response(Time(0), id, refused(), &map).is_empty(), "it is of the old number");
    assert_eq!(ingress.handle_response(Time(0), again, refused(), &map).len(), 1);
}
