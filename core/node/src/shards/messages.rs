//! Hands calls and messages to the shards that they are for.

use super::Shards;
use super::stock::Resolution;
use crate::group::Requester;
use crate::io::message::{Call, CallId, Message, ReserveRequest, Response, Stamp, StockAnswer, StockRequest};
use crate::io::{Attempt, RoundBuffer, Routes, Stage};
use kassa_contract::request::Op;
use kassa_protocols::ids::{Module, OpId, PodId, Shard, ShardNo};
use kassa_protocols::time::Time;
use kassa_shop::checkout::Vote;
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

    /// Like [`Self::handle_read`], without the value.
    pub fn handle_read_position(&mut self, from: PodId, id: CallId, op: &Op, out: &mut RoundBuffer) {
        let position = match Typed::of(op, OpId(0), self.config.shards) {
            Typed::Stock(no, access) => self.stock.get_mut(no).and_then(|it| it.service.position(&access)),
            Typed::Payment(no, access) => {
                self.payment.get_mut(no).and_then(|it| it.service.position(&access))
            }
            Typed::Cluster(_) | Typed::Purchase(..) | Typed::CreateOrder(_) | Typed::Order(..) => None,
        };
        if let Some(position) = position {
            out.send_or_relay(from, Message::Position { id, position: Box::new(position) });
        }
    }

    /// Takes a message about checkouts or carts.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the shards tell the other messages apart")]
    pub fn handle_message(
        &mut self,
        now: Time,
        from: PodId,
        message: Message,
        routes: &mut Routes,
        out: &mut RoundBuffer,
    ) {
        let mut ask = |shard, request| self.handle_stock_request(now, from, (shard, request), routes, out);
        match message {
            Message::StockRequests(requests) => requests.into_iter().for_each(|(shard, it)| ask(shard, it)),
            Message::Reserve { shard, txn, lines, wait, watermark } => ask(
                shard,
                StockRequest::Reserve(ReserveRequest { txn, lines, wait, watermark, purpose: None }),
            ),
            Message::ReserveFor { shard, txn, lines, wait, watermark, purpose } => {
                let purpose = Some(purpose);
                ask(shard, StockRequest::Reserve(ReserveRequest { txn, lines, wait, watermark, purpose }));
            }
            Message::Resolve { shard, confirm, release, watermark } => {
                ask(shard, StockRequest::Resolve { confirm, release, watermark })
            }
            Message::StockAnswers(answers) => {
                answers.into_iter().for_each(|(shard, it)| self.handle_stock_answer(now, shard, it, out))
            }
            Message::Vote { shard, txn, vote } => {
                self.handle_stock_answer(now, shard, StockAnswer::Vote { txn, vote }, out)
            }
            Message::Resolved { shard, txns, watermark } => {
                self.handle_stock_answer(now, shard, StockAnswer::Resolved { txns, watermark }, out)
            }
            Message::NotCoordinator { shard, payment, leader } => {
                routes.redirect(now, Shard { module: Module::Stock, no: shard }, from, leader);
                // Schedule a retry only if the sender names no other pod as leader. If it does name one, the change of leader
                // already makes the coordinator resend its messages.
                if let Some(coordinating) =
                    self.payment.get_mut(payment).filter(|_| leader.is_none_or(|it| it == from))
                {
                    coordinating.stock_not_serving(now, shard);
                    self.touch(Shard { module: Module::Payment, no: payment }, out);
                }
            }
            Message::Deliver { shard, payment, deliveries } => match self.stock.get_mut(shard) {
                Some(stock) => stock.handle_deliver(from, payment, deliveries),
                None => redirect(from, shard, payment, routes, out),
            },
            Message::Fate { stock, fates } => {
                if let Some(stock) = self.stock.get_mut(stock) {
                    stock.handle_fates(fates);
                }
            }
            _ => {
                if let Some(payment) = message.shard().and_then(|shard| self.payment_of(shard)) {
                    payment.handle_message(now, from, message);
                }
            }
        }
    }

    /// Delivers the requests and answers between this pod's own coordinators and stock leaders.
    pub fn exchange_locally(&mut self, now: Time, routes: &Routes, out: &mut RoundBuffer) {
        while let Some(request) = out.stock_requests().take_local() {
            self.handle_stock_request(now, self.config.me, request, routes, out);
        }
        while let Some((shard, answer)) = out.stock_answers().take_local() {
            self.handle_stock_answer(now, shard, answer, out);
        }
    }

    fn handle_stock_request(
        &mut self,
        now: Time,
        from: PodId,
        (no, request): (ShardNo, StockRequest),
        routes: &Routes,
        out: &mut RoundBuffer,
    ) {
        let level = self.level();
        match (self.stock.get_mut(no), request) {
            (Some(stock), StockRequest::Reserve(request)) => {
                out.mark(Attempt::of(request.txn).subject(), Stage::Reserving(no));
                stock.handle_reserve(from, request, out.stock_answers());
            }
            (Some(stock), StockRequest::Resolve { confirm, release, watermark }) => {
                let confirm = Resolution { from, txns: confirm, watermark };
                stock.handle_resolve(now, level, confirm, release);
            }
            (None, StockRequest::Reserve(request)) => redirect(from, no, request.txn.shard, routes, out),
            (None, StockRequest::Resolve { watermark, .. }) => {
                redirect(from, no, watermark.shard, routes, out)
            }
        }
        self.touch(Shard { module: Module::Stock, no }, out);
    }

    fn handle_stock_answer(&mut self, now: Time, stock: ShardNo, answer: StockAnswer, out: &mut RoundBuffer) {
        let (StockAnswer::Vote { txn, .. } | StockAnswer::Resolved { watermark: txn, .. }) = answer;
        let Some(payment) = self.payment.get_mut(txn.shard) else { return };
        match answer {
            StockAnswer::Vote { txn, vote } => {
                let granted = matches!(vote, Vote::Granted(_) | Vote::Priced(_) | Vote::Quoted(_));
                out.mark(Attempt::of(txn).subject(), Stage::Voted { shard: stock, granted });
                payment.handle_vote(now, stock, txn, vote);
            }
            StockAnswer::Resolved { txns, watermark } => {
                payment.handle_resolved(now, stock, &txns, watermark)
            }
        }
        self.touch(Shard { module: Module::Payment, no: txn.shard }, out);
    }
}

/// Tells the coordinator of `payment`, on pod `to`, that this pod does not hold the stock shard.
fn redirect(to: PodId, stock: ShardNo, payment: ShardNo, routes: &Routes, out: &mut RoundBuffer) {
    let leader = routes.leader(Shard { module: Module::Stock, no: stock });
    out.send_or_relay(to, Message::NotCoordinator { shard: stock, payment, leader });
}
