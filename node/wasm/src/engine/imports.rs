//! The module `microtome`: see [`pixels`](crate::slide_pixel_api).

use super::HostState;
use crate::Region;
use wasmtime::{Caller, Extern, Linker, Result, format_err};

/// Maximum length of a progress label, in bytes.
const LABEL_LEN_MAX: usize = 1 << 10;

pub(super) fn add_to(linker: &mut Linker<HostState>) -> Result<()> {
    linker.func_wrap("microtome", "slide", slide)?;
    linker.func_wrap("microtome", "region", region)?;
    linker.func_wrap("microtome", "progress", progress)?;
    Ok(())
}

fn slide(mut caller: Caller<'_, HostState>, input: u32, out: u32, out_len: u32) -> Result<i32> {
    let (memory, state) = memory(&mut caller)?;
    let out = guest_slice(memory, out, out_len.into())?;
    match state.pixels.slide(to_usize(input)) {
        Ok(json) => {
            if let Some(out) = out.get_mut(..json.len()) {
                out.copy_from_slice(&json);
            }
            Ok(i32::try_from(json.len())?)
        }
        Err(error) => Ok(error as i32),
    }
}

#[allow(clippy::too_many_arguments, reason = "programs have no better way to hand over a region")]
fn region(
    mut caller: Caller<'_, HostState>,
    input: u32,
    level: u32,
    x: i64,
    y: i64,
    width: u32,
    height: u32,
    out: u32,
) -> Result<i32> {
    let (memory, state) = memory(&mut caller)?;
    let len = u64::from(width).saturating_mul(height.into()).saturating_mul(3);
    // Check the bounds first, so that the node never allocates more than fits into the module's memory.
    let out = guest_slice(memory, out, len)?;
    match state.pixels.region(to_usize(input), Region { level: to_usize(level), x, y, width, height }) {
        Ok(pixels) if pixels.len() == out.len() => {
            out.copy_from_slice(&pixels);
            Ok(0)
        }
        Ok(pixels) => {
            Err(format_err!("a region of {width} × {height} pixels has an unexpected size of {} bytes", pixels.len()))
        }
        Err(error) => Ok(error as i32),
    }
}

fn progress(mut caller: Caller<'_, HostState>, fraction: f64, label: u32, label_len: u32) -> Result<()> {
    let (memory, state) = memory(&mut caller)?;
    let label = guest_slice(memory, label, label_len.into())?;
    let label = String::from_utf8_lossy(label.get(..LABEL_LEN_MAX).unwrap_or(label));
    let fraction = if fraction.is_nan() { 0.0 } else { fraction.clamp(0.0, 1.0) };
    state.pixels.progress(fraction, &label);
    Ok(())
}

fn to_usize(number: u32) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

fn memory<'a>(caller: &'a mut Caller<'_, HostState>) -> Result<(&'a mut [u8], &'a mut HostState)> {
    let memory = caller.get_export("memory").and_then(Extern::into_memory);
    Ok(memory.ok_or_else(|| format_err!("the module's export 'memory' is not a memory"))?.data_and_store_mut(caller))
}

/// Returns a bounds-checked slice of a module's memory.
fn guest_slice(memory: &mut [u8], from: u32, len: u64) -> Result<&mut [u8]> {
    let range = usize::try_from(len).ok().and_then(|len| Some(to_usize(from)..to_usize(from).checked_add(len)?));
    let found = range.and_then(|range| memory.get_mut(range));
    found.ok_or_else(|| {
        format_err!("it passed 'microtome' a buffer of {len} bytes at {from}, which is outside its memory")
    })
}
