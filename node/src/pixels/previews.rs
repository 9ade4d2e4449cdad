//! Renders the images by which people recognise an archived slide.

use super::{ImageEncoding, PixelEngine, error, replica_reader::BlockingReader};
use crate::storage::blobs::Blob;
use microtome_proto::{Problem, archive::Preview};
use microtome_slide::{
    Slide, SlideError,
    iiif::{Plan, Request, Version},
};
use std::{io, sync::Arc};

impl PixelEngine {
    /// Returns the JPEG previews that the file allows: none if it is not a readable slide.
    pub(crate) async fn previews(&self, blob: Arc<Blob>) -> Result<Vec<(Preview, Vec<u8>)>, Problem> {
        let latency = Arc::clone(&blob.latency);
        let id = blob.manifest().replica.material.clone();
        let render_all = move || {
            let Some(slide) = skip_if_unreadable(Slide::open(Arc::new(BlockingReader(blob))))? else {
                return Ok(Vec::new());
            };
            let mut previews = Vec::new();
            for preview in Preview::ALL {
                previews.extend(skip_if_unreadable(render(&slide, preview))?.map(|jpeg| (preview, jpeg)));
            }
            Ok(previews)
        };
        self.processors.run(latency, render_all).await?.map_err(|error| error::problem(&id, &error))
    }
}

fn render(slide: &Slide, preview: Preview) -> Result<Vec<u8>, SlideError> {
    let side_max = match preview {
        Preview::Label => return ImageEncoding::Jpeg.encode(slide.associated_image("label")?),
        Preview::Thumbnail => 512,
        Preview::Overview => 4096,
    };
    // IIIF rejects a box that is larger than the image.
    let (width, height) = slide.levels().first().map_or((1, 1), |level| (level.width, level.height));
    let size = format!("!{},{}", width.min(side_max), height.min(side_max));
    let plan =
        Request::parse(Version::V3, "full", &size, "0", "default.jpg").and_then(|request| Plan::new(slide, &request));
    let plan = plan.map_err(|refused| SlideError::TooLarge(refused.to_string()))?;
    ImageEncoding::Jpeg.encode(plan.draw(slide)?)
}

/// Keeps only the errors of the disk, which a later attempt may not have.
fn skip_if_unreadable<T>(result: Result<T, SlideError>) -> Result<Option<T>, SlideError> {
    match result {
        Err(SlideError::Io(error)) if error.kind() != io::ErrorKind::UnexpectedEof => Err(SlideError::Io(error)),
        result => Ok(result.ok()),
    }
}
