//! Tests how the ingress handles late responses.

use super::*;
use kassa_contract::request::Op;
use kassa_protocols::ids::OpId;

fn take_actions(ingress: &mut Ingress) -> Vec<Action> {
    std::iter::from_fn(|| ingress.next_action()).collect()
}

#[test]
fn a_late_refusal_does_not_end_a_call_that_was_stamped_anew() {
    let mut ingress = Ingress::new(1, Timing::default());
    let locator = Locator { shards: 1, level: Level::HIGHEST, order_batch: &|_| None };
    let request = Request::new(Op::SubtractStock { item: "i".into(), units: 1 }, OpId(1));
    let typed = Typed::of(&request.op, request.key, 1);
    ingress.begin(Time(0), ClientId(1), (request, typed), Time(9), &locator);
    let actions = take_actions(&mut ingress);
    let [Action::Send(id)] = actions[..] else { panic!("{actions:?}") };
    ingress.stamp(Time(0), id, Stamp { refusals: 1, ..Stamp::default() });
    ingress.handle_response(Time(0), id, Response::Stale, &locator);
    let [Action::Send(again)] = take_actions(&mut ingress)[..] else { panic!("asked again") };
    let call = ingress.call(Time(0), again).expect("its client waits");
    assert_eq!((call.id, call.stamp), (again, Stamp::default()));
    let refused = || Response::Outcome(Outcome::Refused(Refusal::OutOfStock("i".into())));
    ingress.handle_response(Time(0), id, refused(), &locator);
    assert!(take_actions(&mut ingress).is_empty(), "it is of the old number");
    ingress.handle_response(Time(0), again, refused(), &locator);
    assert_eq!(take_actions(&mut ingress).len(), 1);
}
