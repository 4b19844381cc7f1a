//! What people and programs rely on from the outside: keys, flags, ports, logs and documents.

mod bench;
mod containers;
mod files;
mod first_minutes;
mod moved;
mod openapi;
mod ranges;
mod retired;
mod shop;
mod up;
