//! The REST contract, sentence by sentence, against a running cluster.
//!
//! A black box: all that is used of kassa is its binary and HTTP, and requests go to the pods in turn.
//! One cluster of three pods serves all tests of a run; each test takes users, items and orders of its
//! own, and those that load batches (which overwrite the ids from 0 up) take turns. With
//! `KASSA_URLS=http://host:port,…` the same tests run against what listens there instead, such as an
//! nginx in front of a cluster.
//!
//! # Layout
//! [`shop`] starts the cluster and knows the contract's
//! shapes: whatever is answered to whatever test, it checks that the answer carries its key and is
//! JSON or a complete problem. [`v1`] has the helpers for `/v1`. The others are the tests, by topic.

mod amounts;
mod bad_fields;
mod batches;
mod checkout;
mod corrections;
mod currencies;
mod debts;
mod default_refunds;
mod flash_sales;
mod holds;
mod ids;
mod keys;
mod largest;
mod ledger;
mod limits;
mod locations;
mod many;
mod orders;
mod payment;
mod preconditions;
mod proxy;
mod purchases;
mod races;
mod ranges;
mod rows;
mod shipping;
mod shop;
mod staff;
mod stock;
mod tax_rates;
mod unknown_skus;
mod v1;
