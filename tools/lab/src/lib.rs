//! The laboratory: measures kassa, breaks it on purpose, and judges what it answered.
//!
//! It knows the product by its command line, by HTTP, by its files and by the contract, and by nothing else.
//!
//! # Layout
//! | module | job |
//! |---|---|
//! | [`mod@bench`] | measures a running cluster |
//! | [`verify`] | checks that stock and credit agree with what clients were told |
//! | [`torture`] | starts a cluster, breaks it under load, and has [`kassa_histories`] judge the answers |
//! | [`compare`] | starts clusters of several configurations, and measures each |
//! | [`http`], [`crowd`], [`wire`] | the load generator's client: one connection, many at once, and the contract as HTTP |
//! | [`place`], [`status`] | find a cluster, and ask its pods for their state |
//! | [`machine`], [`page`] | describe the machine, and draw reports |

pub mod bench;
pub mod compare;
pub mod crowd;
pub mod http;
pub mod machine;
pub mod page;
pub mod place;
pub mod status;
pub mod torture;
pub mod verify;
pub mod wire;
