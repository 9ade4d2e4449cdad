//! The BLAKE3 hash tree over groups of 16 KiB, stored as a flat list.
//!
//! A material's *leaves* are the chaining values of its groups in order, 32 bytes each. A file of at most one group has
//! a single leaf, which is its hash. 1024 groups (16 MiB) form a *block*, and the *spine* lists the blocks' chaining
//! values. The root hash in the cluster state verifies the spine, a spine entry verifies a block of leaves, and a leaf
//! verifies its group.
//!
//! The list has four uses:
//! - An upload appends to it as data arrives, so it needs no second pass and no rehash when it resumes.
//! - A clone fetches it first, and can then verify ranges from all sources before writing them.
//! - A read verifies a group on first access and whenever it comes from the disk again.
//! - The scrub verifies the whole file.
//!
//! An outboard in tree order, as in `bao-tree`, would also work, but a flat list is simpler to append to, index and
//! resume.
//!
//! The shape follows section 2.1 of the BLAKE3 paper: a left subtree holds the largest power of two of groups.

use blake3::{
    Hasher,
    hazmat::{HasherExt as _, Mode, merge_subtrees_non_root, merge_subtrees_root},
};
use std::ops::Range;

/// Group size in bytes: 16 BLAKE3 chunks, which the widest SIMD implementation hashes in parallel.
pub(crate) const GROUP_LEN: u64 = 16 << 10;
/// Groups per block.
pub(crate) const BLOCK_GROUPS: u64 = 1024;
/// Size of a chaining value in bytes.
pub(crate) const LEAF_LEN: u64 = 32;

/// A chaining value, which is the hash of a subtree.
pub(crate) type Leaf = [u8; LEAF_LEN as usize];

/// Number of groups, and of leaves, in a file of `size` bytes.
pub(crate) fn group_count(size: u64) -> u64 {
    size.div_ceil(GROUP_LEN).max(1)
}

/// Number of blocks in a file of `size` bytes.
pub(crate) fn block_count(size: u64) -> u64 {
    group_count(size).div_ceil(BLOCK_GROUPS)
}

/// Byte range of group `index`.
pub(crate) fn group_range(size: u64, index: u64) -> Range<u64> {
    let start = (index * GROUP_LEN).min(size);
    start..(start + GROUP_LEN).min(size)
}

/// The groups of block `index`.
pub(crate) fn block_range(size: u64, index: u64) -> Range<u64> {
    let start = index * BLOCK_GROUPS;
    start..(start + BLOCK_GROUPS).min(group_count(size))
}

/// Computes the leaf of group `index` in a file of `size` bytes. `bytes` is the group or a prefix of it.
pub(crate) fn leaf(size: u64, index: u64, bytes: &[u8]) -> Leaf {
    if group_count(size) == 1 || bytes.is_empty() {
        return *blake3::hash(bytes).as_bytes();
    }
    Hasher::new().set_input_offset(index * GROUP_LEN).update(bytes).finalize_non_root()
}

/// Computes the leaves of the groups that lie entirely in `bytes`, which start at `offset` in a file of `size` bytes.
pub(crate) fn whole_leaves(size: u64, offset: u64, bytes: &[u8]) -> Vec<Leaf> {
    let mut leaves = Vec::new();
    extend_whole_leaves(size, offset, bytes, &mut leaves);
    leaves
}

/// Like [`whole_leaves`], if `leaves` already has the first ones.
pub(crate) fn extend_whole_leaves(size: u64, offset: u64, bytes: &[u8], leaves: &mut Vec<Leaf>) {
    let leaf_of = |index| {
        let group = group_range(size, index);
        Some(leaf(size, index, bytes.get((group.start - offset) as usize..(group.end - offset) as usize)?))
    };
    let first = offset.div_ceil(GROUP_LEN) + leaves.len() as u64;
    leaves.extend((first..).take_while(|index| index * GROUP_LEN < size).map_while(leaf_of));
}

/// Computes all leaves of a file.
pub(crate) fn leaves_of(file: &[u8]) -> Vec<Leaf> {
    let groups = (0..).zip(file.chunks(GROUP_LEN as usize));
    groups.map(|(index, group)| leaf(file.len() as u64, index, group)).collect()
}

/// Splits the leaves into the left and right subtree.
fn halves(leaves: &[Leaf]) -> (&[Leaf], &[Leaf]) {
    leaves.split_at(leaves.len().div_ceil(2).next_power_of_two())
}

/// The chaining value over neighbouring leaves that form a subtree.
fn subtree(leaves: &[Leaf]) -> Leaf {
    match leaves {
        [] => Leaf::default(),
        [one] => *one,
        many => {
            let (left, right) = halves(many);
            merge_subtrees_non_root(&subtree(left), &subtree(right), Mode::Hash)
        }
    }
}

/// The whole file's hash from all its leaves, or from its spine.
pub(crate) fn root(leaves: &[Leaf]) -> Leaf {
    match leaves {
        [] => Leaf::default(),
        [one] => *one,
        many => {
            let (left, right) = halves(many);
            *merge_subtrees_root(&subtree(left), &subtree(right), Mode::Hash).as_bytes()
        }
    }
}

/// The chaining value of a block. The only block of a file is its root.
pub(crate) fn block(size: u64, leaves: &[Leaf]) -> Leaf {
    if block_count(size) == 1 { root(leaves) } else { subtree(leaves) }
}

/// Builds the spine incrementally from leaves in order.
#[derive(Debug)]
pub(crate) struct SpineBuilder {
    size: u64,
    leaves: Vec<Leaf>,
    spine: Vec<Leaf>,
}

impl SpineBuilder {
    /// Creates a builder for a file of `size` bytes.
    pub(crate) fn new(size: u64) -> Self {
        Self { size, leaves: Vec::new(), spine: Vec::new() }
    }

    /// Adds the next leaf.
    pub(crate) fn push(&mut self, leaf: Leaf) {
        self.leaves.push(leaf);
        if self.leaves.len() as u64 == BLOCK_GROUPS {
            self.fold();
        }
    }

    /// Returns the spine, or `None` if the number of leaves is wrong. [`root`] turns it into the file's hash.
    pub(crate) fn finish(mut self) -> Option<Vec<Leaf>> {
        let count = self.spine.len() as u64 * BLOCK_GROUPS + self.leaves.len() as u64;
        if count != group_count(self.size) {
            return None;
        }
        if !self.leaves.is_empty() {
            self.fold();
        }
        Some(self.spine)
    }

    fn fold(&mut self) {
        self.spine.push(block(self.size, &self.leaves));
        self.leaves.clear();
    }
}

/// Computes leaves incrementally from input of any length. Whole groups are fastest.
#[derive(Debug)]
pub(crate) struct LeafHasher {
    size: u64,
    offset: u64,
    /// State of the incomplete group. Boxed because a hasher takes 2 KB.
    partial_group: Option<Box<Hasher>>,
}

impl LeafHasher {
    /// Starts at group `index` of a file of `size` bytes.
    pub(crate) fn new(size: u64, index: u64) -> Self {
        Self { size, offset: group_range(size, index).start, partial_group: None }
    }

    /// File offset of the next byte.
    pub(crate) fn offset(&self) -> u64 {
        self.offset
    }

    /// Hashes `bytes` and calls `done` with the leaf of each completed group. Ignores bytes beyond the file size.
    pub(crate) fn update(&mut self, bytes: &[u8], done: impl FnMut(Leaf)) {
        self.update_with(bytes, &whole_leaves(self.size, self.offset, bytes), done);
    }

    /// Like [`Self::update`], if the [`whole_leaves`] of `bytes` are known. Hashes less than two groups.
    pub(crate) fn update_with(&mut self, mut bytes: &[u8], whole: &[Leaf], mut done: impl FnMut(Leaf)) {
        let mut whole = whole.iter();
        while !bytes.is_empty() && self.offset < self.size {
            let index = self.offset / GROUP_LEN;
            let group = group_range(self.size, index);
            let remaining = usize::try_from(group.end - self.offset).unwrap_or(usize::MAX);
            let (piece, rest) = bytes.split_at(remaining.min(bytes.len()));
            let completes = piece.len() == remaining;
            if completes
                && self.offset == group.start
                && let Some(leaf) = whole.next()
            {
                done(*leaf);
            } else {
                let hasher = self.partial_group.get_or_insert_with(|| {
                    let mut hasher = Box::new(Hasher::new());
                    hasher.set_input_offset(group.start);
                    hasher
                });
                hasher.update(piece);
                if completes {
                    done(finished(self.size, hasher));
                    self.partial_group = None;
                }
            }
            self.offset += piece.len() as u64;
            bytes = rest;
        }
    }

    /// Returns the provisional leaf and the length of the incomplete group.
    pub(crate) fn partial_group(&self) -> Option<(Leaf, u64)> {
        self.partial_group.as_ref().map(|hasher| (finished(self.size, hasher), hasher.count()))
    }
}

fn finished(size: u64, hasher: &Hasher) -> Leaf {
    if group_count(size) == 1 { *hasher.finalize().as_bytes() } else { hasher.finalize_non_root() }
}

/// Serialises leaves in the disk and wire format.
pub(crate) fn to_bytes(leaves: &[Leaf]) -> Vec<u8> {
    leaves.as_flattened().to_vec()
}

/// The inverse of [`to_bytes`]. Ignores a torn leaf at the end.
pub(crate) fn from_bytes(bytes: &[u8]) -> Vec<Leaf> {
    bytes.as_chunks().0.to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn bytes(len: usize) -> Vec<u8> {
        (0..len).map(|i| (i as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes()[5]).collect()
    }

    fn hashed(data: &[u8], piece: usize) -> (Vec<Leaf>, Leaf) {
        let size = data.len() as u64;
        let mut leaves = Vec::new();
        let mut hasher = LeafHasher::new(size, 0);
        for part in data.chunks(piece) {
            hasher.update(part, |leaf| leaves.push(leaf));
        }
        if data.is_empty() {
            leaves.push(leaf(0, 0, data));
        }
        let mut spine = SpineBuilder::new(size);
        leaves.iter().for_each(|leaf| spine.push(*leaf));
        let spine = spine.finish().unwrap();
        assert_eq!(spine.len() as u64, block_count(size));
        (leaves, root(&spine))
    }

    #[test]
    fn the_root_is_blake3_around_all_boundaries() {
        let (group, block) = (GROUP_LEN as usize, (GROUP_LEN * BLOCK_GROUPS) as usize);
        let data = bytes(3 * block + 3 * group + 1);
        let chunk_edges = (0..20_usize).map(|n| n * 1024);
        let group_edges = (0..10_usize).map(|n| n * group);
        let block_edges = (1..4_usize).map(|n| n * block);
        let edges = chunk_edges.chain(group_edges).chain(block_edges).chain([3 * block + 3 * group]);
        for edge in edges {
            for len in [edge.saturating_sub(1), edge, edge + 1] {
                let (leaves, found) = hashed(&data[..len], 1 << 20);
                assert_eq!(&found, blake3::hash(&data[..len]).as_bytes(), "{len} bytes");
                assert_eq!(leaves.len() as u64, group_count(len as u64));
                assert_eq!(root(&leaves), found, "leaves and spine give the same root, {len} bytes");
            }
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]
        #[test]
        fn pieces_of_any_length_give_the_same_leaves(len in 0usize..200_000, piece in 1usize..40_000) {
            let data = bytes(len);
            let (leaves, found) = hashed(&data, piece);
            prop_assert_eq!(found, *blake3::hash(&data).as_bytes());
            for (index, expected) in leaves.iter().enumerate() {
                let range = group_range(len as u64, index as u64);
                let group = &data[range.start as usize..range.end as usize];
                prop_assert_eq!(&leaf(len as u64, index as u64, group), expected);
            }
        }
    }

    #[test]
    fn a_partial_group_has_the_leaf_of_its_prefix() {
        for size in [10_000, 100_000] {
            let data = bytes(40_000_usize.min(size as usize));
            let mut hasher = LeafHasher::new(size, 0);
            hasher.update(&data[..39_000_usize.min(data.len() - 1)], |_| ());
            let (found, len) = hasher.partial_group().unwrap();
            let index = hasher.offset() / GROUP_LEN;
            let start = (index * GROUP_LEN) as usize;
            assert_eq!(found, leaf(size, index, &data[start..start + len as usize]));
        }
    }

    #[test]
    fn only_whole_groups_have_leaves_and_the_last_group_may_be_short() {
        let (group, data) = (GROUP_LEN as usize, bytes(3 * GROUP_LEN as usize + 5));
        let all = hashed(&data, 1000).0;
        let of = |range: Range<usize>| whole_leaves(data.len() as u64, range.start as u64, &data[range]);
        assert_eq!(of(0..data.len()), all);
        assert_eq!(of(1..data.len() - 1), all[1..3]);
        assert_eq!(of(group..3 * group - 1), all[1..2]);
        assert!(of(1..2 * group - 1).is_empty() && of(data.len()..data.len()).is_empty());
    }

    #[test]
    fn the_spine_requires_all_leaves() {
        assert!(SpineBuilder::new(GROUP_LEN + 1).finish().is_none());
    }
}
