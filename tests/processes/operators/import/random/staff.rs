//! The morning after the nightly job. Staff do what its messages ask for, and know only of the open orders that these name.

use super::catalogue::Goods;
use super::nights::{IDLE, Item, NEW_PARENT, NO_ROW, NO_UNITS, OTHER_NAME, Run};
use super::warehouse::Warehouse;
use kassa_testkit::http::encode;
use rand::RngExt;
use serde_json::{Value, json};

const DELIVERY: u64 = 5;

pub struct Staff<'a, 'shop> {
    pub warehouse: &'a mut Warehouse<'shop>,
    pub run: &'a Run<'a>,
}

impl Staff<'_, '_> {
    /// As the manual says, the messages about old items come before those about missing units.
    pub fn follow_messages(&mut self) {
        let run = self.run;
        let named = |words| run.after.keys().filter(move |sku| run.names(sku, words));
        named(NO_ROW).for_each(|sku| self.set(sku, &json!({"for_sale": false})));
        named(OTHER_NAME).for_each(|sku| self.rename(sku));
        named(NO_ROW).chain(named(IDLE)).chain(named(NEW_PARENT)).for_each(|sku| self.move_units(sku));
        named("if that is over, put").for_each(|sku| self.set(sku, &json!({"for_sale": true})));
        // Some of the deliveries never come.
        named(NO_UNITS)
            .filter(|sku| !run.after[*sku].price.ends_with(['1', '2']))
            .for_each(|sku| self.receive(sku));
        for sku in named("count it as 0") {
            let promised = if run.names_open_orders(sku) { self.item(sku).promised } else { 0 };
            self.adjust(sku, "count", promised.into());
        }
    }

    fn rename(&mut self, sku: &str) {
        let statement = &self.run.export.statements[sku];
        let goods = statement.goods.expect("a parent has no name");
        let item = self.item(sku);
        if self.warehouse.goods_of(&item) == Some(goods) {
            return self.set(sku, &json!({"name": statement.name}));
        }
        self.set(sku, &json!({"for_sale": false}));
        self.end_orders(sku);
        let earlier_items =
            self.run.after.iter().filter(|(_, it)| self.warehouse.goods_of(it) == Some(goods));
        for (earlier, _) in Vec::from_iter(earlier_items) {
            self.end_orders(earlier);
        }
        self.set(sku, &json!({"name": statement.name}));
        self.count(sku, goods);
        self.set(sku, &json!({"for_sale": item.is_on_sale}));
    }

    /// Moves nothing if the old item's product is gone.
    fn move_units(&mut self, old: &str) {
        let Some(goods) = self.warehouse.goods_of(&self.item(old)) else { return };
        let mut statements = self.run.export.statements.iter();
        let Some((new, _)) = statements.find(|(_, statement)| statement.goods == Some(goods)) else { return };
        // The manual also allows setting the units of these orders aside.
        if self.warehouse.random.random_bool(0.5) {
            self.end_orders(old);
        }
        let available = i128::from(self.item(old).available);
        if available > 0 {
            self.adjust(old, "delta", -available);
        }
        if self.item(new).on_hand > 0 {
            self.count(new, goods);
        } else if available > 0 {
            self.adjust(new, "delta", available);
        }
    }

    fn receive(&mut self, sku: &str) {
        let goods = self.run.export.statements[sku].goods.expect("a parent is not for sale");
        *self.warehouse.shelves.get_mut(&goods).unwrap() += DELIVERY;
        if self.run.names(sku, "count its units") {
            self.count(sku, goods);
        } else {
            self.adjust(sku, "delta", DELIVERY.into());
        }
    }

    fn end_orders(&mut self, sku: &str) {
        if self.run.names_open_orders(sku) && self.run.said.contains("ship or cancel") {
            self.warehouse.end_orders_of(sku);
        }
    }

    /// Counts the shelf, without the units that are known to wait for another item's orders.
    fn count(&mut self, sku: &str, goods: Goods) {
        let orders =
            self.warehouse.open_orders.iter().filter(|order| order.goods == goods && order.sku != sku);
        let known = orders.filter(|order| self.run.names_open_orders(&order.sku));
        let set_aside: u64 = known.map(|order| order.quantity).sum();
        self.adjust(sku, "count", (self.warehouse.shelves[&goods] - set_aside).into());
    }

    fn item(&self, sku: &str) -> Item {
        Item::of(&self.warehouse.shop.json(&format!("items/{}", encode(sku))))
    }

    fn set(&self, sku: &str, settings: &Value) {
        self.warehouse.shop.put(&format!("items/{}", encode(sku)), &settings.to_string());
    }

    fn adjust(&mut self, sku: &str, field: &str, units: i128) {
        let path = format!("items/{}/adjustments/{}", encode(sku), self.warehouse.new_id());
        self.warehouse.shop.put(&path, &json!({field: units, "reason": "staff"}).to_string());
    }
}
