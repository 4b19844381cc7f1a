//! Hands calls and messages to the shards that they are for.

use super::Shards;
use crate::group::Requester;
use crate::io::message::{Call, CallId, Message, Response, Stamp};
use crate::io::{RoundBuffer, Routes, Stage};
use kassa_contract::request::Op;
use kassa_protocols::ids::{Module, OpId, PodId, Shard, TxnId};
use kassa_protocols::time::Time;
use kassa_shop::operations::Typed;

impl Shards {
    /// The shard's current stamp, if this pod leads the shard. A call carries the stamp to show that it is not a delayed copy.
    pub fn stamp(&self, shard: Shard) -> Option<Stamp> {
        match shard.module {
            Module::Cluster => self.cluster.service.stamp_if_leading(),
            Module::Stock => self.stock.get(shard.no)?.service.stamp_if_leading(),
            Module::Order | Module::Payment => self.payment.get(shard.no)?.service.stamp_if_leading(),
        }
    }

    /// Serves a call. Returns whether the call made this pod's replica accept an edit of a cart.
    pub fn handle_call(
        &mut self,
        now: Time,
        from: PodId,
        call: Call,
        routes: &Routes,
        out: &mut RoundBuffer,
    ) -> bool {
        let (requester, shard) = (Requester::of(from, &call), call.shard);
        if from != self.config.me {
            out.mark(call.trace, Stage::CalledBy(from));
        }
        if shard == Shard::CLUSTER {
            self.cluster.handle_call(requester, call, self.config.shards, |pod| out.is_up(pod));
        } else if let Some(stock) = self.stock_of(shard) {
            stock.handle_call(now, requester, call);
        } else if let Some(payment) = self.payment_of(shard) {
            let newest_edit = payment.carts.newest_edit();
            payment.handle_call(now, requester, &call);
            return payment.carts.newest_edit() != newest_edit;
        } else {
            let response = Response::AskAgain(routes.leader(shard));
            out.send_or_relay(from, Message::Response { id: call.id, stamp: Stamp::default(), response });
        }
        false
    }

    /// Gives this pod's answer in a quorum read.
    pub fn handle_read(&mut self, from: PodId, id: CallId, op: &Op, out: &mut RoundBuffer) {
        let shown = match Typed::of(op, OpId(0), self.config.shards) {
            Typed::Stock(no, access) => self.stock.get_mut(no).and_then(|it| it.service.show(access)),
            Typed::Payment(no, access) => self.payment.get_mut(no).and_then(|it| it.service.show(access)),
            Typed::Cluster(_) | Typed::Purchase(..) | Typed::CreateOrder(_) | Typed::Order(..) => None,
        };
        if let Some(shown) = shown {
            out.send_or_relay(from, Message::ReadAnswer { id, shown: Box::new(shown) });
        }
    }

    /// Takes a message about checkouts or carts.
    pub fn handle_message(
        &mut self,
        now: Time,
        from: PodId,
        message: Message,
        routes: &mut Routes,
        out: &mut RoundBuffer,
    ) {
        if let Message::NotCoordinator { shard, payment, leader } = message {
            routes.redirect(now, Shard { module: Module::Stock, no: shard }, from, leader);
            // Schedule a retry only if no other leader is named. A new leader makes the coordinator resend at once anyway.
            if let Some(payment) =
                self.payment.get_mut(payment).filter(|_| leader.is_none_or(|it| it == from))
            {
                payment.stock_not_serving(now, shard);
            }
        }
        let Some(shard) = message.shard() else { return };
        if let Some(payment) = self.payment_of(shard) {
            payment.handle_message(now, from, message);
        } else if let Some(stock) = self.stock_of(shard) {
            stock.handle_message(from, message);
        } else if let Message::Reserve { txn: TxnId { shard: payment, .. }, .. }
        | Message::ReserveFor { txn: TxnId { shard: payment, .. }, .. }
        | Message::Resolve { watermark: TxnId { shard: payment, .. }, .. }
        | Message::Deliver { payment, .. } = message
        {
            let leader = routes.leader(shard);
            out.send_or_relay(from, Message::NotCoordinator { shard: shard.no, payment, leader });
        }
    }
}
