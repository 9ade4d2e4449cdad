//! Runs one analysis without a cluster and reports its speed.
//!
//! ```sh
//! cargo run --release -p microtome-analysis --example analysis_benchmark -- nuclei SLIDE FOLDER [--shares 3]
//! ```
//! Writes the output files to the folder and prints the result. With `--shares`, the shards that several machines
//! would process in parallel are processed one after the other.
#![allow(clippy::print_stdout)]

use microtome_analysis::{Analysis, Request, SlideShard};
use microtome_slide::{FileSource, Slide};
use std::{error::Error, ops::ControlFlow, path::Path, sync::Arc, time::Instant};

const USAGE: &str = "usage: analyse tissue|stain|focus|nuclei|ihc SLIDE FOLDER [--shares COUNT]";

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (name, path, folder, count) = match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [name, path, folder] => (name, path, folder, 1),
        [name, path, folder, "--shares", count] => (name, path, folder, count.parse()?),
        _ => return Err(USAGE.into()),
    };
    let analysis = Analysis::from_name(name).ok_or(USAGE)?;
    let slide = Slide::open(Arc::new(FileSource::open(path)?))?;
    std::fs::create_dir_all(folder)?;

    let request = Request::new(&slide, Path::new(folder));
    let start = Instant::now();
    let mut parts = Vec::new();
    for index in 0..count {
        let part = analysis.measure(&request, SlideShard { index, count }, &mut |_| ControlFlow::Continue(()))?;

        println!("shard {index} of {count}: {:.2} s so far", start.elapsed().as_secs_f64());
        parts.push(part);
    }
    let measured = start.elapsed().as_secs_f64();
    let output = analysis.merge(&request, parts)?;
    let pixels: u64 = slide.levels().iter().take(1).map(|level| level.width * level.height).sum();
    println!("{:#}", output.result);
    println!(
        "{:.0} million pixels in {measured:.2} s, {:.0} million a second; merged in {:.2} s",
        pixels as f64 / 1e6,
        pixels as f64 / 1e6 / measured,
        start.elapsed().as_secs_f64() - measured
    );
    Ok(())
}
