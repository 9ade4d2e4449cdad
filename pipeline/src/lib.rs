//! Pipelines that come as packages: unpacked, and their programs carried out within bounds.
//!
//! It owns what a package may be ([`unpack`]), what a program may do and take ([`Sandbox`]), and what `microtome pipeline new`
//! begins with ([`new_package`]). It must never know what a material, a coordinator or a request is: whoever uses it hands
//! over files, folders and a socket.
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod log;
mod mask;
mod package;
mod proxy;
mod sandbox;
mod skeleton;
mod tree;

pub use log::{Log, Piece};
pub use microtome_wasm::{Pixels, Refused, Region};
pub use package::{Package, PackageError, UnpackLimits, pack, unpack};
pub use proxy::{Allowed, Proxy};
pub use sandbox::{
    Control, Ended, Limit, Mount, Sandbox, SandboxError, Settings, Task,
    confine::{CONFINE, confine},
    names::{names_inside, paths_inside},
    relay::{API_PORT, PROXY_PORT},
};
pub use skeleton::new_package;
pub use tree::{Left, clear, left_in};
