//! Says for each column which earlier values a sheet replaces or removes.

use crate::{
    plan::{Assignment, Plan},
    slides::{Attributes, Target},
};
use microtome_proto::{sheet::OverwrittenColumn, text::one_line};

const EXAMPLES_MAX: usize = 3;

impl Plan {
    /// `written` leaves out the files that cannot be changed.
    pub fn overwritten(
        &self,
        written: &[Assignment],
        targets: &[Target<'_>],
        attributes: &dyn Attributes,
    ) -> Vec<OverwrittenColumn> {
        let mut all = Vec::new();
        for (position, name) in self.report.columns.iter().enumerate() {
            let stored = attributes.values(name);
            let mut column = OverwrittenColumn::default();
            let mut shown = Vec::new();
            for &assignment in written.iter().filter(|it| !stored[it.target].is_empty()) {
                let old = stored[assignment.target];
                let new = self.value(assignment, position);
                if new == old {
                    continue;
                }
                if new.is_empty() {
                    column.removed += 1;
                } else {
                    column.replaced += 1;
                }
                if shown.len() < EXAMPLES_MAX && !shown.contains(&(old, new.clone())) {
                    column.examples.push(example(targets[assignment.target].path, old, &new));
                    shown.push((old, new));
                }
            }
            if !shown.is_empty() {
                column.name.clone_from(name);
                all.push(column);
            }
        }
        all
    }
}

fn example(path: &str, old: &str, new: &str) -> String {
    let change = if new.is_empty() { "is removed".to_owned() } else { format!("becomes '{new:.60}'") };
    one_line(&format!("{path}: '{old:.60}' {change}"))
}
