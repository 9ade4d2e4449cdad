use super::*;
use crate::storage::{
    blobs::FILE,
    disk::DataLayout,
    incoming::{IncomingReplica, TransferSpec},
};
use microtome_proto::{
    Generation, MaterialId,
    internal::{Reserve, UploadContext},
};
use std::fs;

pub(in crate::transfers::upload) struct UploadFixture {
    pub(in crate::transfers::upload) dir: tempfile::TempDir,
    pub(in crate::transfers::upload) incoming: IncomingReplica,
    pub(in crate::transfers::upload) data: Vec<u8>,
}

impl UploadFixture {
    pub(in crate::transfers::upload) fn new(size: usize) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let layout = DataLayout::create(dir.path()).unwrap();
        let reserve = Reserve {
            material: "m-0123456789".parse::<MaterialId>().unwrap(),
            generation: Generation(1),
            size: size as u64,
            name: "a".to_owned(),
            media_type: "image/tiff".to_owned(),
            blake3: None,
            concat: None,
            owner: None,
            metadata: None,
            belonging: UploadContext::default(),
            gives_back: false,
            follows: None,
            description: None,
        };
        let incoming = IncomingReplica::create(&layout, TransferSpec::upload(reserve)).unwrap();
        let data = (0..size).map(|i| (i as u32).wrapping_mul(0x9e37_79b9).to_be_bytes()[0]).collect();
        Self { dir, incoming, data }
    }

    pub(in crate::transfers::upload) fn resume(&self) -> UploadWriter {
        UploadWriter::resume(&self.incoming).unwrap()
    }

    /// Writes up to offset `to` and commits a checkpoint.
    fn write_durably(&self, writer: &mut UploadWriter, to: usize) -> u64 {
        let from = writer.offset() as usize;
        writer.write(&self.data[from..to]).unwrap();
        writer.checkpoint(true).commit().unwrap()
    }

    /// Resumes the upload, asserts that the acknowledged data is intact, and completes the file.
    pub(in crate::transfers::upload) fn completes(&self, durable: u64) {
        let mut writer = self.resume();
        let offset = writer.offset();
        assert!(offset >= durable, "{durable} bytes were acknowledged, but the upload is at {offset}");
        let stored = fs::read(self.incoming.folder().join(FILE)).unwrap();
        assert_eq!(&stored[..offset as usize], &self.data[..offset as usize], "the data before the offset is wrong");
        self.write_durably(&mut writer, self.data.len());
        let root = hash_tree::root(&writer.finish().unwrap());
        assert_eq!(&root, blake3::hash(&self.data).as_bytes());
        assert_eq!(fs::read(self.incoming.folder().join(FILE)).unwrap(), self.data);
    }
}

/// Clients can send chunks of any length.
#[test]
fn every_acknowledged_offset_survives_a_restart() {
    let fixture = UploadFixture::new(100_000);
    let mut durable = 0;
    for to in [1, 2, 1000, 16_383, 16_384, 16_385, 49_152, 50_000, 70_001, 99_999] {
        let mut writer = fixture.resume();
        assert_eq!(writer.offset(), durable);
        durable = fixture.write_durably(&mut writer, to);
        assert_eq!(durable, to as u64);
    }
    fixture.completes(durable);
}

/// After a power failure, any subset of the writes since the last checkpoint may be on disk.
#[test]
fn durable_data_survives_torn_later_writes() {
    let acknowledged = 40_000;
    let leaf_lens = [64, 65, 80, 95, 96, 97, 128];
    let file_lens = [40_000, 40_001, 49_151, 49_152, 60_000, 90_000];
    for leaf_len in leaf_lens {
        for file_len in file_lens {
            for torn in [false, true] {
                let fixture = UploadFixture::new(100_000);
                let mut writer = fixture.resume();
                fixture.write_durably(&mut writer, acknowledged);
                fixture.write_durably(&mut writer, 90_000);
                let folder = fixture.incoming.folder();
                // The later checkpoint's tail was never written.
                Tail::new(acknowledged as u64, &hash_tree::leaf(100_000, 2, &fixture.data[32_768..acknowledged]))
                    .write(folder)
                    .unwrap();
                let mut file = fs::read(folder.join(FILE)).unwrap();
                let mut leaves = fs::read(folder.join(LEAVES)).unwrap();
                if torn {
                    // The file sizes reached the disk, but the contents did not.
                    file[acknowledged..].fill(0);
                    leaves[64..].fill(0);
                }
                file.truncate(file_len);
                leaves.resize(leaf_len, 0);
                fs::write(folder.join(FILE), &file).unwrap();
                fs::write(folder.join(LEAVES), &leaves).unwrap();
                fixture.completes(acknowledged as u64);
            }
        }
    }
}

/// The disk lost synced data. The upload resumes after the last valid group.
#[test]
fn data_lost_by_the_disk_is_requested_again() {
    for lost_from in [0, 5_000, 30_000, 70_000] {
        let fixture = UploadFixture::new(100_000);
        let mut writer = fixture.resume();
        fixture.write_durably(&mut writer, 90_000);
        let path = fixture.incoming.folder().join(FILE);
        let mut file = fs::read(&path).unwrap();
        file[lost_from..].fill(0xee);
        fs::write(&path, &file).unwrap();
        let offset = fixture.resume().offset();
        assert_eq!(offset, lost_from as u64 / GROUP_LEN * GROUP_LEN);
        fixture.completes(offset);
    }
}

/// A body with a checksum is committed in one checkpoint of any size. Its leaves must be synced in batches that are no
/// larger than the range verified on resume.
#[test]
fn the_leaves_of_a_long_body_are_appended_in_small_batches() {
    let fixture = UploadFixture::new((5 * LEAVES_PER_BATCH + 2) * GROUP_LEN as usize);
    let mut writer = fixture.resume();
    // Start in the middle of a batch.
    fixture.write_durably(&mut writer, GROUP_LEN as usize);
    writer.write(&fixture.data[GROUP_LEN as usize..]).unwrap();
    let checkpoint = writer.checkpoint(true);
    let (mut next, mut appended) = (LEAF_LEN, fs::read(fixture.incoming.folder().join(LEAVES)).unwrap());
    for (position, leaves) in checkpoint.batches() {
        assert_eq!(position, next);
        assert!(leaves.len() <= REHASHED_GROUPS * LEAF_LEN as usize, "{} bytes at once", leaves.len());
        next += leaves.len() as u64;
        appended.extend_from_slice(leaves);
    }
    checkpoint.commit().unwrap();
    assert_eq!(fs::read(fixture.incoming.folder().join(LEAVES)).unwrap(), appended);
    assert_eq!(next, (5 * LEAVES_PER_BATCH as u64 + 2) * LEAF_LEN, "nothing is left out");
}

/// Any subset of an unsynced batch's pages may be on disk.
#[test]
fn a_torn_write_anywhere_in_the_last_batch_is_detected() {
    let groups = 4 * LEAVES_PER_BATCH;
    for torn in groups - LEAVES_PER_BATCH..groups {
        for torn_len in [1, LEAF_LEN as usize, 2 * LEAF_LEN as usize] {
            let fixture = UploadFixture::new(groups * GROUP_LEN as usize + 1);
            let mut writer = fixture.resume();
            fixture.write_durably(&mut writer, groups * GROUP_LEN as usize);
            let path = fixture.incoming.folder().join(LEAVES);
            let mut leaves = fs::read(&path).unwrap();
            let end = (torn * LEAF_LEN as usize + torn_len).min(leaves.len());
            leaves[torn * LEAF_LEN as usize..end].iter_mut().for_each(|byte| *byte = !*byte);
            fs::write(&path, &leaves).unwrap();
            let offset = fixture.resume().offset();
            assert_eq!(offset, torn as u64 * GROUP_LEN, "{torn_len} bytes are torn");
            fixture.completes(offset);
        }
    }
}

#[test]
fn an_empty_file_is_complete_immediately() {
    let fixture = UploadFixture::new(0);
    let mut writer = fixture.resume();
    assert!(writer.is_complete());
    writer.checkpoint(true).commit().unwrap();
    assert_eq!(fs::read(fixture.incoming.folder().join(LEAVES)).unwrap(), blake3::hash(b"").as_bytes());
    assert!(fixture.resume().is_complete());
    assert_eq!(&hash_tree::root(&fixture.resume().finish().unwrap()), blake3::hash(b"").as_bytes());
}

#[test]
fn a_write_beyond_the_declared_size_is_rejected_without_effect() {
    let fixture = UploadFixture::new(20_000);
    let mut writer = fixture.resume();
    assert!(writer.write(&[0; 20_001]).is_err());
    assert_eq!(writer.offset(), 0);
    fixture.completes(0);
}

#[test]
fn a_provisional_folder_survives_a_restart_and_is_dropped_if_it_is_torn() {
    let fixture = UploadFixture::new(100);
    let (layout, blobs) =
        (DataLayout::existing(fixture.dir.path()).unwrap(), crate::storage::blobs::tests::blobs(fixture.dir.path(), 1));
    let after_restart = || {
        let found = IncomingReplica::load_interrupted(&layout, &blobs).unwrap();
        Vec::from_iter(found.iter().map(IncomingReplica::is_provisional))
    };
    let tear = || fs::write(fixture.incoming.folder().join("reserved.json"), "{").unwrap();
    assert_eq!(after_restart(), [true]);
    fixture.incoming.make_durable().unwrap();
    tear();
    assert_eq!(after_restart(), [false]);
    fs::remove_file(fixture.incoming.folder().join("incoming.json")).unwrap();
    assert!(after_restart().is_empty());
    assert_eq!(fs::read_dir(layout.quarantine()).unwrap().count(), 0);
}
