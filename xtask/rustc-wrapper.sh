#!/bin/sh
# Compiles the workspace for `cargo xtask test`, with clippy as the compiler so that one pass both lints and builds.
#
# The servers' libraries are optimised, because the tests start a thousand servers. A Cargo profile cannot do that
# without also optimising each library's unit tests, which would take longer to compile than it saves.
rustc=$1
shift
case " $* " in
*" --test "*) ;;
*" --crate-name microtome_coordinator "* | *" --crate-name microtome_node "* | *" --crate-name microtome_server "*)
    set -- "$@" -Copt-level=1 -Clto=off -Ccodegen-units=32 -Cdebug-assertions=on
    ;;
esac
exec clippy-driver "$rustc" "$@"
