//! Tests the errors for modules that cannot be started.

use crate::bench::Bench;
use microtome_wasm::{Control, Error};

#[tokio::test]
async fn invalid_modules_are_rejected_with_a_reason() {
    let bench = Bench::new();
    for (module, why) in [
        ("", "magic"),
        ("(module)", "no '_start'"),
        (r#"(module (func (export "_start")))"#, "no 'memory'"),
        ("(component)", "component"),
        (
            r#"(module (import "env" "socket" (func)) (memory (export "memory") 1) (func (export "_start")))"#,
            "env::socket",
        ),
        (
            r#"(module (import "microtome" "slide" (func)) (memory (export "memory") 1) (func (export "_start")))"#,
            "microtome::slide",
        ),
        (r#"(module (memory (export "memory") i64 1) (func (export "_start")))"#, "memory64"),
    ] {
        let bytes = if module.is_empty() { b"#!/bin/sh\nexit 0\n".to_vec() } else { wat::parse_str(module).unwrap() };
        match bench.carry_out(bench.of(&bytes), &Control::default()).await {
            Err(Error::Program(said)) => assert!(said.contains(why), "{module}: {said}"),
            other => panic!("{module}: {other:?}"),
        }
    }
}
