//! What people and programs rely on from the outside: keys, flags, ports, logs and documents.

mod bench;
mod containers;
mod files;
mod first_minutes;
mod lenient;
mod openapi;
mod ranges;
mod shop;
mod test_data;
mod up;
