//! The life of an order, played on the real state machines of payment and stock.
//!
//! Begin with `scripts/`. Each script states rules in prose, and shows commands with their results.
//! `UPDATE_GOLDENFILES=1` rewrites the results, but cannot approve a loss: money and units are counted after every command.
//!
//! # Layout
//! - [`commands`] is the language of the scripts, and [`show`] prints their results.
//! - [`shop`] connects one payment shard to one stock shard, and [`conservation`] has the checks.
//! - [`properties`] plays random scripts.

mod commands;
mod conservation;
mod properties;
mod shop;
mod show;

macro_rules! scripts {
    ($($name:ident),*) => {$(
        #[test]
        fn $name() -> std::io::Result<()> {
            goldenscript::run(&mut shop::Shop::new(), concat!("tests/orders/scripts/", stringify!($name)))
        }
    )*};
}

scripts!(
    basket_to_door,
    currencies,
    discounts_and_tax,
    shipping,
    extending,
    replacing,
    wallet_part,
    flash_sale,
    locations,
    bounds
);
