//! Finds the slides that a cell names.

use crate::table::is_same_name;
use microtome_proto::{attributes::comparable, case_number::number_key, columns::ColumnDescription, sheet::MatchKind};
use std::{cell::OnceCell, collections::HashMap};

/// Endings that stand before another: `a.ome.tif`, `a.mrxs.zip`.
const INNER_ENDINGS: [&str; 9] = ["ome", "mrxs", "vsi", "vms", "zarr", "dcm", "tif", "tiff", "fastq"];

/// A file to which a row can belong.
#[derive(Debug, Default)]
pub struct Target<'a> {
    pub path: &'a str,
    pub name: &'a str,
    pub barcodes: &'a [String],
    /// The number of its case, if any.
    pub case: &'a str,
    /// Tells cases of one number apart, and folders of one path.
    pub place: &'a str,
    pub is_slide: bool,
    /// The stain that tables show if no attribute states one.
    pub stain: &'a str,
}

impl Target<'_> {
    /// Two spaces may each have a patient `P1`, whereas one patient may have several cases.
    const fn study(&self) -> &str {
        if self.case.is_empty() { self.place } else { "" }
    }
}

/// How a cell names slides.
#[derive(Clone, Copy)]
pub(crate) struct Way {
    pub(crate) kind: MatchKind,
    /// For [`MatchKind::Attribute`], the position of its name.
    pub(crate) attribute: Option<usize>,
}

/// The attributes that the targets have already.
pub trait Attributes {
    fn names(&self) -> Vec<String>;

    /// Returns a value for each target. It is empty where a target lacks the attribute.
    fn values(&self, name: &str) -> Vec<&str>;

    /// Returns how a target's place reads an attribute. It takes the comparable form of the name.
    fn description(&self, _target: usize, _form: &str) -> Option<&ColumnDescription> {
        None
    }
}

/// The positions of the targets under one text.
#[derive(Default)]
pub(crate) struct Hit {
    pub(crate) targets: Vec<usize>,
    /// Whether they are several things, and not the slides of one case, folder or patient.
    pub(crate) is_ambiguous: bool,
    /// The length of the text.
    pub(crate) len: usize,
    group: Option<String>,
}

#[derive(Default)]
struct Index(HashMap<String, Hit>);

impl Index {
    fn add(&mut self, text: &str, target: usize, group: Option<&str>) {
        let first = || Hit { len: text.len(), group: group.map(str::to_owned), ..Hit::default() };
        let hit = self.0.entry(text.to_owned()).or_insert_with(first);
        if hit.targets.last() != Some(&target) {
            hit.is_ambiguous |= !hit.targets.is_empty() && (group.is_none() || group != hit.group.as_deref());
            hit.targets.push(target);
        }
    }
}

pub(crate) struct Slides<'a> {
    pub(crate) targets: &'a [Target<'a>],
    pub(crate) attributes: &'a dyn Attributes,
    pub(crate) attribute_names: Vec<String>,
    has_slides: bool,
    paths: Index,
    ends_of_paths: Index,
    barcodes: Index,
    cases: Index,
    folders: Index,
    /// Most sheets need neither of these, so they are filled at their first use.
    starts: OnceCell<Index>,
    values: Vec<OnceCell<Index>>,
}

impl<'a> Slides<'a> {
    pub(crate) fn new(targets: &'a [Target<'a>], attributes: &'a dyn Attributes) -> Self {
        let attribute_names = attributes.names();
        let mut all = Self {
            targets,
            attributes,
            has_slides: targets.iter().any(|target| target.is_slide),
            paths: Index::default(),
            ends_of_paths: Index::default(),
            barcodes: Index::default(),
            cases: Index::default(),
            folders: Index::default(),
            starts: OnceCell::new(),
            values: attribute_names.iter().map(|_| OnceCell::new()).collect(),
            attribute_names,
        };
        for (position, target) in targets.iter().enumerate() {
            let is_main = all.is_main(target);
            for path in spellings(&comparable(target.path), is_main) {
                all.paths.add(path, position, None);
                ends_of(path).for_each(|end| all.ends_of_paths.add(end, position, None));
            }
            for name in spellings(&comparable(target.name), is_main) {
                all.ends_of_paths.add(name, position, None);
            }
            if is_main {
                all.add_labels(position, target);
            }
        }
        all
    }

    /// `001` means the slide, and not the `001.xml` beside it.
    const fn is_main(&self, target: &Target<'_>) -> bool {
        target.is_slide || !self.has_slides
    }

    pub(crate) fn have_attribute(&self, name: &str) -> bool {
        self.attribute_names.iter().any(|own| is_same_name(own, name))
    }

    fn add_labels(&mut self, position: usize, target: &Target<'a>) {
        for code in target.barcodes {
            self.barcodes.add(&comparable(code), position, None);
        }
        if target.case.contains(char::is_alphanumeric) {
            self.cases.add(&number_key(target.case), position, Some(target.place));
        }
        for (slash, _) in target.path.match_indices('/') {
            let folder = &target.path[..slash];
            let group = format!("{}\n{folder}", target.place);
            ends_of(&comparable(folder)).for_each(|end| self.folders.add(end, position, Some(&group)));
        }
    }

    fn index_starts(&self) -> Index {
        let mut index = Index::default();
        for (position, target) in self.targets.iter().enumerate().filter(|(_, target)| self.is_main(target)) {
            let name = comparable(target.name);
            // Two sites may each have a `001_HE.svs`, from different patients.
            let has_twin = self.ends_of_paths.0.get(&name).is_some_and(|hit| hit.is_ambiguous);
            let group = if has_twin { None } else { Some(target.study()) };
            for (end, _) in name.match_indices(|letter: char| !letter.is_alphanumeric()) {
                index.add(&name[..end], position, group);
            }
            index.add(&name, position, group);
        }
        index
    }

    fn index_values(&self, attribute: usize) -> Index {
        let mut index = Index::default();
        let values = self.attributes.values(&self.attribute_names[attribute]);
        let form = comparable(&self.attribute_names[attribute]);
        for (position, (target, value)) in self.targets.iter().zip(values).enumerate() {
            let is_missing = self.attributes.description(position, &form).is_some_and(|it| it.is_missing(value));
            if self.is_main(target) && !value.is_empty() && !is_missing {
                index.add(&comparable(value), position, Some(target.study()));
            }
        }
        index
    }

    pub(crate) fn find(&self, way: Way, cell: &str) -> Option<&Hit> {
        if cell.is_empty() {
            return None;
        }
        if let Some(attribute) = way.attribute {
            return self.values[attribute].get_or_init(|| self.index_values(attribute)).0.get(&comparable(cell));
        }
        let path = comparable(cell).replace('\\', "/");
        let is_absolute = path.starts_with('/') || path.contains(":/");
        let path = path.trim_start_matches("./").trim_matches('/');
        match way.kind {
            MatchKind::Start => self.starts.get_or_init(|| self.index_starts()).0.get(path),
            MatchKind::Barcode => self.barcodes.0.get(&comparable(cell)),
            MatchKind::Case if self.cases.0.is_empty() => None,
            MatchKind::Case => self.cases.0.get(&number_key(cell)),
            MatchKind::Folder => self.folders.0.get(path),
            MatchKind::Path if self.paths.0.contains_key(path) => self.paths.0.get(path),
            _ if self.ends_of_paths.0.contains_key(path) || !is_absolute => self.ends_of_paths.0.get(path),
            // A path on somebody's computer has further folders in front.
            _ => ends_of(path).find_map(|end| self.paths.0.get(end)),
        }
    }
}

/// The longest comes first.
fn ends_of(path: &str) -> impl Iterator<Item = &str> {
    [path].into_iter().chain(path.match_indices('/').map(|(slash, _)| &path[slash + 1..]))
}

fn spellings(mut path: &str, may_lack_ending: bool) -> Vec<&str> {
    let mut all = vec![path];
    while may_lack_ending
        && let Some((stem, ending)) = path.rsplit_once('.')
        && ending.starts_with(char::is_alphabetic)
        && !ending.contains('/')
        && (all.len() == 1 || INNER_ENDINGS.contains(&ending))
    {
        all.push(stem);
        path = stem;
    }
    all
}
