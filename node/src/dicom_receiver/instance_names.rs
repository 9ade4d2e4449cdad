//! Names the file of an instance so that the names alone tell a repeat from another scan under the same UIDs:
//! `UID-LENGTH-ROLE-WIDTH-HEIGHT-PIXELS.dcm`.

use crate::old_data::dicom_names::earlier_name;
use microtome_slide::{ReadAt, dicom::Instance};
use std::{collections::HashSet, io};

/// Two scans differ in nearly every frame, so a sample spares reading the file again.
const SAMPLED_FRAMES: u32 = 256;
const SAMPLED_LEN_MAX: u64 = 256 << 10;

/// The length of a file changes on the way, but not its frames. Blocks.
pub(super) fn file_name(instance: &Instance, file: &dyn ReadAt) -> io::Result<String> {
    let mut pixels = blake3::Hasher::new();
    let step = instance.frame_count().div_ceil(SAMPLED_FRAMES).max(1);
    for frame in (0..instance.frame_count()).step_by(step as usize) {
        let mut room = SAMPLED_LEN_MAX;
        for fragment in instance.frame(frame) {
            let mut bytes = vec![0; room.min(fragment.end - fragment.start) as usize];
            file.read_exact_at(&mut bytes, fragment.start)?;
            pixels.update(&bytes);
            room -= bytes.len() as u64;
        }
    }
    let role = blake3::hash(instance.role().as_bytes()).to_string();
    let pixels = pixels.finalize().to_string();
    let (width, height) = instance.size();
    Ok(format!("{}-{}-{role:.12}-{width}-{height}-{pixels:.16}.dcm", instance.uid(), instance.frames_len()))
}

pub(super) fn is_among(name: &str, stored: &HashSet<String>) -> bool {
    stored.contains(name) || stored.contains(&earlier_name(name))
}

/// The files of one scan, by their UIDs and roles.
#[derive(Default)]
pub(super) struct Scan {
    uids: HashSet<String>,
    sizes: std::collections::HashMap<String, Vec<[f64; 2]>>,
}

impl Scan {
    /// Returns false if the file must be of another scan, because this one has its UID or its role.
    pub(super) fn admit(&mut self, name: &str) -> bool {
        let fields: Vec<_> = name.split('-').collect();
        let has_new_uid = self.uids.insert(fields[0].to_owned());
        let [_, _, role, width, height, _] = fields[..] else { return has_new_uid };
        let size = [width, height].map(|side| side.parse().unwrap_or(1.0));
        let others = self.sizes.entry(role.to_owned()).or_default();
        let has_new_role = others.iter().all(|other| are_levels(size, *other));
        others.push(size);
        has_new_uid && has_new_role
    }
}

/// Some writers state one pixel size for all levels.
fn are_levels(one: [f64; 2], other: [f64; 2]) -> bool {
    let [across, down] = [0, 1].map(|side| (one[side] / other[side]).log2());
    across.abs() > 0.9 && (across - down).abs() < 0.1
}
