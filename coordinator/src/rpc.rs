//! Generated gRPC code. Its messages are `quorate_proto::api`.
#![allow(missing_docs, unreachable_pub, clippy::pedantic, reason = "generated code")]

include!(concat!(env!("OUT_DIR"), "/quorate.v1.rs"));
