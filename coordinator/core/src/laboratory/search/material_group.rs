//! The materials that share their permissions, such as one sender's slides in a case. A search skips whole groups.

use super::{
    rows::{DescriptionReader, FileRights, RowBlock, SelectedFile},
    word_matching::{MissingWords, SearchWords},
};
use crate::data::{encoding::stored_records::StateError, state::reader::SharedState};
use microtome_proto::{Timestamp, intake::Verdict, search::MaterialKind};
use std::{
    iter,
    sync::{Arc, OnceLock},
};

/// A change moves the rest of its chunk.
const CHUNK_LEN: usize = 256;

#[derive(Clone, Copy)]
pub(crate) struct IndexedMaterial {
    pub(crate) sequence: u64,
    pub(crate) created_at: Timestamp,
    pub(crate) last_use: Timestamp,
    pub(crate) kind: MaterialKind,
    pub(crate) is_trashed: bool,
    pub(crate) has_key: bool,
    pub(crate) verdict: Option<Verdict>,
    /// The end of its line in the chunk's texts.
    pub(super) text_end: u32,
}

impl IndexedMaterial {
    /// Without those in the trash.
    pub(crate) fn is_slide(&self) -> bool {
        self.kind == MaterialKind::Slide && !self.is_trashed
    }
}

/// A material and its text.
pub(crate) type Member<'a> = (&'a IndexedMaterial, &'a str);

#[derive(Default)]
struct Chunk {
    materials: Vec<IndexedMaterial>,
    /// Each ends with a line break, which no search word has. So all are searched at once.
    texts: String,
    /// Loaded by the first selection after a change.
    rows: OnceLock<Arc<RowBlock>>,
}

impl Chunk {
    fn rows(&self, state: &impl SharedState) -> Result<&Arc<RowBlock>, StateError> {
        if let Some(rows) = self.rows.get() {
            return Ok(rows);
        }
        let sequences = self.materials.iter().map(|material| material.sequence);
        let rows = state.briefly(|view| RowBlock::load(view, sequences))?;
        Ok(self.rows.get_or_init(|| Arc::new(rows)))
    }

    fn text_start(&self, at: usize) -> usize {
        at.checked_sub(1).map_or(0, |before| self.materials[before].text_end as usize)
    }

    fn member(&self, at: usize) -> Member<'_> {
        (&self.materials[at], &self.texts[self.text_start(at)..self.text_start(at + 1) - 1])
    }

    fn move_texts(&mut self, from: usize, by: i32) {
        self.rows.take();
        self.materials[from..]
            .iter_mut()
            .for_each(|material| material.text_end = material.text_end.wrapping_add_signed(by));
    }

    fn split_off(&mut self, at: usize) -> Self {
        let start = self.text_start(at);
        let mut rest =
            Self { materials: self.materials.split_off(at), texts: self.texts.split_off(start), rows: OnceLock::new() };
        self.rows.take();
        rest.move_texts(0, -(start as i32));
        self.shrink();
        rest
    }

    fn shrink(&mut self) {
        self.materials.shrink_to_fit();
        self.texts.shrink_to_fit();
    }
}

#[derive(Default)]
pub(crate) struct MaterialGroup {
    /// In the order of their sequence numbers. None is empty.
    chunks: Vec<Chunk>,
    /// By trash and kind.
    counts: [[u32; 3]; 2],
    /// No member's sequence number is outside of these two.
    pub(crate) sequences: [u64; 2],
    /// Computed by the first search after a change.
    newest_slide: OnceLock<Option<Timestamp>>,
}

impl MaterialGroup {
    /// Returns the chunk, and the position at which the material is or belongs.
    fn locate(&self, sequence: u64) -> (usize, Result<usize, usize>) {
        let number = self.chunks.partition_point(|chunk| chunk.materials[0].sequence <= sequence).saturating_sub(1);
        (
            number,
            self.chunks
                .get(number)
                .map_or(Err(0), |chunk| chunk.materials.binary_search_by_key(&sequence, |material| material.sequence)),
        )
    }

    pub(super) fn insert(&mut self, material: IndexedMaterial, text: &str) {
        let (mut number, Ok(mut at) | Err(mut at)) = self.locate(material.sequence);
        if self.chunks.is_empty() {
            (self.chunks, self.sequences) = (vec![Chunk::default()], [material.sequence; 2]);
        } else if self.chunks[number].materials.len() == CHUNK_LEN {
            // Not in the middle, so that materials that come in order fill their chunks.
            let rest = self.chunks[number].split_off(at);
            self.chunks.insert(number + 1, rest);
            (number, at) = (number + at / CHUNK_LEN, at % CHUNK_LEN);
        }
        let chunk = &mut self.chunks[number];
        let start = chunk.text_start(at);
        chunk.texts.insert_str(start, text);
        chunk.texts.insert(start + text.len(), '\n');
        chunk.materials.insert(at, IndexedMaterial { text_end: start as u32, ..material });
        chunk.move_texts(at, text.len() as i32 + 1);
        self.counts[usize::from(material.is_trashed)][material.kind as usize] += 1;
        self.sequences = [self.sequences[0].min(material.sequence), self.sequences[1].max(material.sequence)];
        self.newest_slide.take();
    }

    pub(super) fn remove(&mut self, sequence: u64) {
        let (number, Ok(at)) = self.locate(sequence) else { return };
        let chunk = &mut self.chunks[number];
        let (start, material) = (chunk.text_start(at), chunk.materials.remove(at));
        chunk.texts.drain(start..material.text_end as usize);
        chunk.move_texts(at, start as i32 - material.text_end as i32);
        if chunk.materials.is_empty() {
            self.chunks.remove(number);
        } else if chunk.materials.len() < chunk.materials.capacity() / 4 {
            chunk.shrink();
        }
        self.counts[usize::from(material.is_trashed)][material.kind as usize] -= 1;
        self.newest_slide.take();
    }

    /// For changes outside its members' records, such as their case's name.
    pub(super) fn forget_rows(&mut self) {
        for chunk in &mut self.chunks {
            chunk.rows.take();
        }
    }

    /// For a change of what one member's results depend on.
    pub(super) fn forget_results(&self, sequence: u64) {
        let (number, Ok(_)) = self.locate(sequence) else { return };
        if let Some(block) = self.chunks[number].rows.get() {
            block.results.clear();
        }
    }

    /// Returns the rows of the wanted members.
    pub(super) fn files(
        &self,
        is_wanted: &dyn Fn(&IndexedMaterial) -> bool,
        rights: FileRights,
        places: &mut DescriptionReader,
        state: &impl SharedState,
    ) -> Result<Vec<SelectedFile>, StateError> {
        let mut files = Vec::new();
        for chunk in self.chunks.iter().filter(|chunk| chunk.materials.iter().any(is_wanted)) {
            let block = chunk.rows(state)?;
            let descriptions = state.briefly(|view| places.of(view, block))?;
            let mut members = chunk.materials.iter();
            for (position, row) in block.rows.iter().enumerate() {
                if members.find(|member| member.sequence == row.sequence).is_some_and(is_wanted) {
                    files.push(SelectedFile {
                        block: Arc::clone(block),
                        position,
                        descriptions: Arc::clone(&descriptions),
                        rights,
                        nth: 0,
                        is_rescanned: false,
                    });
                }
            }
        }
        Ok(files)
    }

    /// Frees the room that was kept for more materials.
    pub(super) fn shrink(&mut self) {
        self.chunks.last_mut().into_iter().for_each(Chunk::shrink);
    }

    pub(super) fn get(&self, sequence: u64) -> Option<&IndexedMaterial> {
        let (number, at) = self.locate(sequence);
        at.ok().map(|at| &self.chunks[number].materials[at])
    }

    pub(super) fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    pub(crate) fn count(&self, in_trash: bool, kind: Option<MaterialKind>) -> u64 {
        let counts = self.counts[usize::from(in_trash)];
        kind.map_or_else(|| counts.iter().sum(), |kind| counts[kind as usize]).into()
    }

    /// The oldest first.
    pub(crate) fn members(&self) -> impl DoubleEndedIterator<Item = Member<'_>> {
        self.chunks.iter().flat_map(|chunk| (0..chunk.materials.len()).map(|at| chunk.member(at)))
    }

    /// Iterates over the members that have all `wanted` words, chunk by chunk.
    pub(crate) fn with_words<'a>(
        &'a self,
        words: &SearchWords,
        wanted: MissingWords,
    ) -> impl DoubleEndedIterator<Item = impl Iterator<Item = Member<'a>>> {
        self.chunks.iter().map(move |chunk| {
            let mut next = 0;
            let with_first = iter::from_fn(move || {
                let start = chunk.text_start(next);
                let found = start + words.find_first(&chunk.texts[start..], wanted)?;
                next += chunk.materials[next..].iter().position(|material| material.text_end as usize > found)? + 1;
                Some(chunk.member(next - 1))
            });
            with_first.filter(move |(_, text)| wanted.count_ones() < 2 || words.missing_in(text, wanted) == 0)
        })
    }

    pub(crate) fn slides(&self) -> impl Iterator<Item = Member<'_>> {
        self.members().filter(|(material, _)| material.is_slide())
    }

    pub(crate) fn newest_slide(&self) -> Option<Timestamp> {
        *self.newest_slide.get_or_init(|| self.slides().map(|(slide, _)| slide.created_at).max())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn a_group_agrees_with_a_plain_map_after_random_changes() {
        let (mut group, mut expected, mut seed) = (MaterialGroup::default(), BTreeMap::new(), 1_u64);
        let mut random = |below: u64| {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (seed >> 33) % below
        };
        for step in 0..12_000 {
            let sequence = match step {
                ..600 => 900 + step,
                600..1_200 => 1_499 - step,
                _ => random(1_600),
            };
            group.remove(sequence);
            expected.remove(&sequence);
            if step < 1_200 || random(6_000) > step {
                let (text, at) =
                    (format!("ж-{}-{}", random(300), "x".repeat(random(4) as usize)), Timestamp::default());
                group.insert(
                    IndexedMaterial {
                        sequence,
                        created_at: at,
                        last_use: at,
                        kind: MaterialKind::Slide,
                        is_trashed: false,
                        has_key: false,
                        verdict: None,
                        text_end: 0,
                    },
                    &text,
                );
                expected.insert(sequence, text);
            }
            for query in ["", "ж-1", "xx 2", "xж"].into_iter().filter(|_| step % 400 == 0) {
                let words = SearchWords::parse(Some(query), &Default::default()).unwrap();
                let found =
                    group.with_words(&words, words.all()).flatten().map(|(material, text)| (material.sequence, text));
                let matching = expected.iter().filter(|(_, text)| query.split(' ').all(|word| text.contains(word)));
                assert!(found.eq(matching.map(|(sequence, text)| (*sequence, &**text))), "'{query}' at step {step}");
                assert_eq!(group.count(false, None), expected.len() as u64);
            }
        }
    }
}
