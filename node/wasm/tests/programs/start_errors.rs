//! Tests the errors for modules that cannot be started.

use crate::harness::ModuleHarness;
use microtome_wasm::{Error, ProgramControl};

#[tokio::test]
async fn invalid_modules_are_rejected_with_a_reason() {
    let harness = ModuleHarness::new();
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
        match harness.execute(harness.of(&bytes), &ProgramControl::default()).await {
            Err(Error::Program(message)) => assert!(message.contains(why), "{module}: {message}"),
            other => panic!("{module}: {other:?}"),
        }
    }
}
