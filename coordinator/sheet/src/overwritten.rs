//! Says for each column which earlier values a sheet replaces or removes.

use crate::{
    plan::{Assignment, Plan},
    slides::{Attributes, Target},
};
use microtome_proto::sheet::OverwrittenColumn;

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
            for &assignment in written.iter().filter(|it| !stored[it.target].is_empty()) {
                let old = stored[assignment.target];
                let new = self.value(assignment, position);
                if new != old {
                    column.add(targets[assignment.target].path, old, &new);
                }
            }
            if !column.examples.is_empty() {
                column.name.clone_from(name);
                all.push(column);
            }
        }
        all
    }
}
