//! What is really on a random shop's shelves, and its open orders. kassa knows only SKUs, so staff tell goods by their names.

use super::catalogue::{Catalogue, Goods};
use super::nights::Item;
use crate::operators::import::Shop;
use kassa_testkit::{eventually, good};
use rand::RngExt;
use rand::rngs::StdRng;
use serde_json::json;
use std::collections::BTreeMap;

#[derive(Debug)]
pub struct Order {
    path: String,
    pub sku: String,
    /// What the customer has bought.
    pub goods: Goods,
    pub quantity: u64,
    is_paid: bool,
}

pub struct Warehouse<'a> {
    pub shop: &'a Shop,
    pub random: StdRng,
    goods_by_name: BTreeMap<String, Goods>,
    /// The units of open orders are among these.
    pub shelves: BTreeMap<Goods, u64>,
    pub open_orders: Vec<Order>,
    shipped_orders: Vec<Order>,
    last_id: u64,
}

impl<'a> Warehouse<'a> {
    pub const fn new(shop: &'a Shop, random: StdRng) -> Self {
        Self {
            shop,
            random,
            goods_by_name: BTreeMap::new(),
            shelves: BTreeMap::new(),
            open_orders: Vec::new(),
            shipped_orders: Vec::new(),
            last_id: 0,
        }
    }

    pub fn learn_names(&mut self, catalogue: &Catalogue) {
        for product in &catalogue.products {
            for variant in &product.variants {
                self.goods_by_name.insert(product.name(variant.option), variant.goods);
                self.shelves.entry(variant.goods).or_default();
            }
        }
    }

    /// What a packer would take for this item.
    pub fn goods_of(&self, item: &Item) -> Option<Goods> {
        self.goods_by_name.get(item.name.as_ref()?).copied()
    }

    pub const fn new_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// One day: some parcels come back, some orders end, and customers buy.
    pub fn trade(&mut self) {
        let items = self.shop.items();
        for order in std::mem::take(&mut self.shipped_orders) {
            if self.random.random_bool(0.1) && self.goods_of(&items[&order.sku]) == Some(order.goods) {
                self.take_back(&order);
            } else {
                self.shipped_orders.push(order);
            }
        }
        for order in std::mem::take(&mut self.open_orders) {
            if self.random.random_bool(0.2) { self.end(order) } else { self.open_orders.push(order) }
        }
        for (sku, item) in items.iter().filter(|(_, item)| item.is_on_sale && item.available > 0) {
            if self.random.random_bool(0.25) {
                self.buy(sku, item);
            }
        }
        // A hold is answered before stock has confirmed it.
        eventually("stock has all holds", || {
            self.shop.items().values().all(|item| item.on_hand == item.available + item.promised)
        });
    }

    fn buy(&mut self, sku: &str, item: &Item) {
        let goods = self.goods_of(item).expect("an item with units has a known name");
        let quantity = self.random.random_range(1..=item.available.min(2));
        let id = self.new_id().to_string();
        let path = self.shop.hold(&id, sku, "", quantity.cast_signed(), true);
        let mut order = Order { path, sku: sku.to_owned(), goods, quantity, is_paid: false };
        if self.random.random_bool(0.6) {
            self.pay(&mut order);
        }
        self.open_orders.push(order);
    }

    fn pay(&self, order: &mut Order) {
        good(self.shop.port(), "POST", &format!("/v1/{}/capture", order.path));
        order.is_paid = true;
    }

    fn take_back(&mut self, order: &Order) {
        let lines = json!([{"line": 0, "quantity": order.quantity, "restock": true}]);
        let body = json!({"lines": lines, "reason": "returned"});
        self.shop.put(&format!("{}/refunds/1", order.path), &body.to_string());
        *self.shelves.get_mut(&order.goods).unwrap() += order.quantity;
    }

    /// Ships or cancels each open order of the item.
    pub fn end_orders_of(&mut self, sku: &str) {
        let orders = Vec::from_iter(self.open_orders.extract_if(.., |order| order.sku == sku));
        orders.into_iter().for_each(|order| self.end(order));
    }

    fn end(&mut self, mut order: Order) {
        if self.random.random_bool(0.5) {
            if !order.is_paid {
                self.pay(&mut order);
            }
            self.shop.put(&format!("{}/shipments/1", order.path), "{}");
            *self.shelves.get_mut(&order.goods).unwrap() -= order.quantity;
            self.shipped_orders.push(order);
        } else if order.is_paid {
            self.shop
                .put(&format!("{}/refunds/1", order.path), r#"{"unshipped": true, "reason": "cancelled"}"#);
        } else {
            good(self.shop.port(), "POST", &format!("/v1/{}/release", order.path));
        }
    }

    /// No open order has changed its product, and no unit can be sold twice, not even by an item that is off sale now.
    pub fn check(&self, context: &str) {
        let items = self.shop.items();
        for order in &self.open_orders {
            let item = &items[&order.sku];
            assert_eq!(self.goods_of(item), Some(order.goods), "{order:?} is packed as {item:?}: {context}");
        }
        for (goods, on_shelf) in &self.shelves {
            let its_items =
                Vec::from_iter(items.iter().filter(|(_, item)| self.goods_of(item) == Some(*goods)));
            let on_hand: u64 = its_items.iter().map(|(_, item)| item.on_hand).sum();
            assert!(on_hand <= *on_shelf, "the shelf has {on_shelf} units for {its_items:?}: {context}");
        }
    }
}
