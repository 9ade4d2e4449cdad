//! API representations of spaces and their files.

use crate::{
    answers::holds,
    data::{
        encoding::{
            key_encoding,
            stored_records::{StateError, Table},
        },
        records::{
            accounts::{Teams, Users},
            materials::{MaterialRecord, Materials, spec::MaterialSpec},
            space_files::{FilesByKey, SpaceTotals},
            spaces::{CaseOrSpace, Spaces},
            webhooks::SpaceWebhooks,
        },
        state::{
            pagination::{self, PresentError},
            reader::TableReader as _,
        },
    },
    people::access::{Action, Resource, Subject, decide},
    storage::{nodes::snapshot::ClusterSnapshot, spaces::lookup::space_or_default},
};
use microtome_proto::{
    MaterialId,
    limits::FILE_KEY_LEN_MAX,
    page::{Page, PageQuery},
    space::{FilesQuery, Member, Space, SpaceFile, SpaceFiles},
    webhook::origin_of,
};
use std::collections::BTreeMap;

/// Maximum number of spaces scanned per page. There are far fewer spaces than materials.
const SPACES_MAX: usize = 20_000;

impl ClusterSnapshot<'_> {
    /// Returns a space as the caller sees it. `None` if they may not, or if it does not exist.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn space(&self, caller: &Subject, name: &str) -> Result<Option<Space>, StateError> {
        let Ok(hidden) = decide(self.view, caller, Action::See, Resource::Space(name))? else { return Ok(None) };
        let key = name.to_owned();
        let totals = self.view.get_record::<SpaceTotals>(&key)?;
        let is_described = self.view.get_record::<Spaces>(&key)?.is_some();
        if totals.is_none() && !is_described {
            return Ok(None);
        }
        let (totals, record) = (totals.unwrap_or_default(), space_or_default(self.view, name)?);
        let mut description = record.settings;
        if !caller.may(self.view, Action::Manage, Resource::Space(name))? {
            description.members.clear();
            description.hide_from.clear();
            description.hide = description.hide.max(hidden);
        }
        let (created_at, materials, bytes) = (record.created_at, totals.replicas, totals.bytes);
        let mut member_names = BTreeMap::new();
        for member in description.members.keys() {
            if let Some(name) = self.name_of_member(member)? {
                member_names.insert(member.clone(), name);
            }
        }
        let hold = holds::summary(self.view, &CaseOrSpace::Space(key.clone()))?;
        let webhook_origin = match self.view.get_record::<SpaceWebhooks>(&key)? {
            Some(webhook) if caller.may(self.view, Action::Administer, Resource::Space(name))? => {
                origin_of(&webhook.url)
            }
            _ => None,
        };
        Ok(Some(Space {
            name: key,
            description,
            created_at,
            materials,
            bytes,
            hold,
            skips_trash: record.skips_trash,
            webhook_origin,
            member_names,
        }))
    }

    fn name_of_member(&self, member: &Member) -> Result<Option<String>, StateError> {
        Ok(match member {
            Member::User(id) => self.view.get_record::<Users>(id)?.map(|user| user.display_name.unwrap_or(user.name)),
            Member::Team(id) => self.view.get_record::<Teams>(id)?.map(|team| team.name),
        })
    }

    /// Lists by name the spaces in which the caller has any permission.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn spaces_for(&self, caller: &Subject, query: &PageQuery) -> Result<Page<Space>, PresentError> {
        let (limit, after) = (pagination::limit(query.limit)?, pagination::after::<Spaces>(&[], query)?);
        let mut described = self.view.scan_keys::<Spaces>(&[], after.as_ref()).peekable();
        let mut used = self.view.scan_keys::<SpaceTotals>(&[], after.as_ref()).peekable();
        let (mut items, mut scanned, mut last) = (Vec::new(), 0, None);
        loop {
            let next = match (described.peek(), used.peek()) {
                (None, None) => return Ok(Page { items, next_cursor: None }),
                (Some(Err(_)), _) | (Some(Ok(_)), None) => described.next(),
                (_, Some(Err(_))) | (None, Some(Ok(_))) => used.next(),
                (Some(Ok(one)), Some(Ok(other))) => match one.cmp(other) {
                    std::cmp::Ordering::Less => described.next(),
                    std::cmp::Ordering::Greater => used.next(),
                    std::cmp::Ordering::Equal => {
                        used.next();
                        described.next()
                    }
                },
            };
            if items.len() == limit || scanned == SPACES_MAX {
                return Ok(Page { items, next_cursor: last.as_ref().map(pagination::cursor_at::<Spaces>) });
            }
            let Some(name) = next.transpose()? else { continue };
            items.extend(self.space(caller, &name)?);
            (last, scanned) = (Some(name), scanned + 1);
        }
    }

    /// Returns the material stored under a key.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn under_key(&self, space: &str, key: &str) -> Result<Option<(MaterialId, MaterialRecord)>, StateError> {
        let Some(id) = self.view.get_record::<FilesByKey>(&(space.to_owned(), key.to_owned()))? else {
            return Ok(None);
        };
        Ok(self.view.get_record::<Materials>(&id)?.map(|record| (id, record)))
    }

    /// Lists the files of a space in key order. Keys with a common prefix up to the delimiter form one entry, which
    /// costs one lookup.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn files(&self, space: &str, query: &FilesQuery) -> Result<SpaceFiles, PresentError> {
        let limit = pagination::limit(query.limit)?;
        let prefix = query.prefix.as_deref().unwrap_or_default();
        if prefix.len() > FILE_KEY_LEN_MAX {
            return Err(pagination::bad_query(format!(
                "prefix has {} bytes: the maximum is {FILE_KEY_LEN_MAX}",
                prefix.len()
            )));
        }
        let has_delimiter = match query.delimiter.as_deref() {
            None | Some("") => false,
            Some("/") => true,
            Some(other) => return Err(pagination::bad_query(format!("delimiter is '{other}': only '/' is supported"))),
        };
        let stored = |rest: &[u8]| [&[FilesByKey::TAG], key_encoding::text(space).as_slice(), rest].concat();
        let within = stored(prefix.as_bytes());
        // Position after the last entry: an encoded key, or the upper limit of a common prefix.
        let mut end = query
            .cursor
            .as_deref()
            .map(|cursor| hex::decode(cursor).ok().ok_or_else(pagination::invalid_cursor))
            .transpose()?;
        let mut files = SpaceFiles::default();
        loop {
            let after = end.as_ref().map(|end| stored(end));
            let Some(entry) = self.view.scan(&within, after.as_deref()).next() else { return Ok(files) };
            if files.items.len() + files.prefixes.len() == limit {
                files.next_cursor = end.as_deref().map(hex::encode);
                return Ok(files);
            }
            let (found, _) = entry.map_err(PresentError::State)?;
            let Some((_, key)) = FilesByKey::decode(&found[1..]) else { return Err(pagination::invalid_cursor()) };
            let common = key.get(prefix.len()..).and_then(|rest| rest.find('/')).filter(|_| has_delimiter);
            if let Some(at) = common {
                let common = key[..=prefix.len() + at].to_owned();
                // 0xff never occurs in UTF-8.
                end = Some([common.as_bytes(), &[0xff]].concat());
                files.prefixes.push(common);
                continue;
            }
            end = Some(key_encoding::text(&key));
            if let Some((material, record)) = self.under_key(space, &key)? {
                let created_at = record.last_sent_at();
                let MaterialRecord { size, blake3, spec: MaterialSpec { media_type, .. }, .. } = record;
                let etag = blake3.unwrap_or_default();
                files.items.push(SpaceFile { key, material, size, etag, media_type, created_at });
            }
        }
    }
}

/// Returns the cursor that continues a list of files after a key, or after all keys in a folder.
pub fn files_cursor_after(name: &str, is_folder: bool) -> String {
    hex::encode(if is_folder { [name.as_bytes(), &[0xff]].concat() } else { key_encoding::text(name) })
}
