//! `synthetic_slide FILE WIDTH HEIGHT` writes a slide like that of the demonstration, in another size.

use microtome_slide::synthetic::{self, Options};
use std::{env, error::Error, path::Path};

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<_> = env::args().skip(1).collect();
    let [path, width, height] = arguments.as_slice() else {
        return Err("usage: synthetic_slide FILE WIDTH HEIGHT".into());
    };
    let options = Options { width: width.parse()?, height: height.parse()?, seed: 1 };
    synthetic::write(Path::new(path), &options, &mut |_| {})?;
    Ok(())
}
