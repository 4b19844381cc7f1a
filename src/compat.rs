//! The modules that this crate had in release 0.2.0.

pub use {
    kassa_api as api, kassa_books as books, kassa_books::backup, kassa_fabric as fabric, kassa_net as net,
    kassa_node as node, kassa_runtime as runtime, kassa_runtime::failpoint, kassa_server::operator,
    kassa_shop as modules, kassa_shop::checkout,
};
