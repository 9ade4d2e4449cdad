//! Standalone launcher for this crate's tests. The `microtome` binary includes it as a hidden command.

fn main() -> Result<(), std::io::Error> {
    Err(microtome_pipeline::confine())
}
