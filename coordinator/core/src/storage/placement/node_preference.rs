//! Node preferences and constraints in an upload request.

use crate::data::records::node_selector::{NodeSelector, NodeTraits};
use microtome_proto::{NodeId, limits::NAME_LEN_MAX, material::CreateMaterial, node::Candidate};

/// Preferred and required properties of an upload's node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodePreference {
    preferred: Vec<NodeSelector>,
    required: Vec<NodeSelector>,
    /// The node that the sender has asked.
    begun_at: Option<NodeId>,
}

impl NodePreference {
    /// Parses the request's `node`, `zone` and `label`. A `!` turns a preference into a requirement.
    ///
    /// # Errors
    /// Returns a message for the user if a value is invalid.
    pub fn from_request(request: &CreateMaterial) -> Result<Self, String> {
        let mut preference = Self::default();
        let mut add = |field: &str, input: &Option<String>, read: fn(&str) -> Option<NodeSelector>| {
            let Some(input) = input else { return Ok(()) };
            // Accept '!' on either side. Otherwise '!a' would be silently ignored as an unknown node name.
            let name = input.strip_suffix('!').or_else(|| input.strip_prefix('!'));
            let is_required = name.is_some();
            let name = name.unwrap_or(input).trim();
            let found = read(name).filter(|_| !name.is_empty() && name.len() <= 2 * NAME_LEN_MAX + 1);
            let Some(found) = found else {
                let sanitised: String = input.chars().filter(|char| !char.is_control()).take(60).collect();
                let expected = if field == "label" { "a label with a value, such as 'disk=ssd'" } else { "a name" };
                return Err(format!(
                    "{field} is '{sanitised}': it must be {expected}, followed by '!' to make it mandatory"
                ));
            };
            if is_required { &mut preference.required } else { &mut preference.preferred }.push(found);
            Ok(())
        };
        add("node", &request.node, |name| Some(NodeSelector::Node(name.to_owned())))?;
        add("zone", &request.zone, |name| Some(NodeSelector::Zone(name.to_owned())))?;
        add("label", &request.label, |label| {
            label
                .split_once('=')
                .map(|(name, value)| NodeSelector::Label(name.trim().to_owned(), value.trim().to_owned()))
        })?;
        Ok(preference)
    }

    /// Returns the requirements, which an upload keeps for its moves.
    pub fn demands(&self) -> &[NodeSelector] {
        &self.required
    }

    /// Adds the requirements of an upload's creation.
    #[must_use]
    pub fn demanding(mut self, demands: &[NodeSelector]) -> Self {
        self.required.retain(|own| !demands.contains(own));
        self.required.extend_from_slice(demands);
        self
    }

    /// Prefers the node that the sender has asked, among those that meet the request's own preferences equally well.
    #[must_use]
    pub fn begun_at(self, node: Option<NodeId>) -> Self {
        Self { begun_at: node, ..self }
    }

    /// Weighs the preferences that a node does not meet. `None` if it fails a requirement.
    pub(crate) fn unmet_by(&self, node: &NodeTraits<'_>) -> Option<usize> {
        if !self.required.iter().all(|condition| condition.matches(node)) {
            return None;
        }
        let unmet = self.preferred.iter().filter(|selector| !selector.matches(node)).count();
        let is_elsewhere = self.begun_at.as_ref().is_some_and(|asked| asked != node.id);
        Some(2 * unmet + usize::from(is_elsewhere))
    }

    /// Keeps the candidates that meet the requirements and sorts them stably by the number of preferences met.
    ///
    /// # Errors
    /// Returns a message that names the requirements if no candidate meets them.
    pub fn sort(&self, mut candidates: Vec<Candidate>) -> Result<Vec<Candidate>, String> {
        let unmet = |candidate: &Candidate| self.unmet_by(&NodeTraits::of_candidate(candidate));
        candidates.retain(|candidate| unmet(candidate).is_some());
        if candidates.is_empty() {
            let required: Vec<_> = self.required.iter().map(ToString::to_string).collect();
            let required = required.join(" and ");
            return Err(format!(
                "no node that {required} accepts uploads and has enough free space: see 'microtome nodes ls'"
            ));
        }
        candidates.sort_by_key(unmet);
        Ok(candidates)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn candidate(number: u64, name: &str, zone: Option<&str>, disk: &str) -> Candidate {
        Candidate {
            node: NodeId::from_counter(number),
            url: String::new(),
            room: 1,
            score: 0.0,
            name: name.to_owned(),
            zone: zone.map(str::to_owned),
            labels: BTreeMap::from([("disk".to_owned(), disk.to_owned())]),
            cpu: 0.0,
            arriving: 0,
        }
    }

    fn chosen(node: &str, zone: &str, label: &str) -> Result<Vec<String>, String> {
        let input = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        let request =
            CreateMaterial { node: input(node), zone: input(zone), label: input(label), ..Default::default() };
        let all = vec![
            candidate(1, "big", None, "hdd"),
            candidate(2, "fast", Some("cellar"), "ssd"),
            candidate(3, "old", Some("cellar"), "hdd"),
        ];
        Ok(NodePreference::from_request(&request)?.sort(all)?.into_iter().map(|candidate| candidate.name).collect())
    }

    #[test]
    fn preferences_sort_and_requirements_filter() {
        assert_eq!(chosen("", "", "").unwrap(), ["big", "fast", "old"]);
        assert_eq!(chosen("old", "", "").unwrap(), ["old", "big", "fast"]);
        assert_eq!(chosen("n-3!", "", "").unwrap(), ["old"]);
        assert_eq!(chosen("!fast", "", "").unwrap(), ["fast"], "'!' may be on either side");
        assert_eq!(chosen("", "cellar!", "disk=hdd").unwrap(), ["old", "fast"]);
        assert_eq!(chosen("nobody", "", "").unwrap(), ["big", "fast", "old"], "a preference is optional");
        let rejection = chosen("big!", "cellar!", "").unwrap_err();
        assert!(rejection.contains("that is 'big' and is in the zone 'cellar' accepts"), "{rejection}");
    }

    #[test]
    fn the_node_that_was_asked_comes_first_unless_the_request_prefers_another() {
        let first = |zone: Option<&str>, asked: u64| {
            let request = CreateMaterial { zone: zone.map(str::to_owned), ..Default::default() };
            let preference = NodePreference::from_request(&request).unwrap();
            let all = vec![
                candidate(1, "big", None, "hdd"),
                candidate(2, "fast", Some("cellar"), "ssd"),
                candidate(3, "old", Some("cellar"), "hdd"),
            ];
            preference.begun_at(Some(NodeId::from_counter(asked))).sort(all).unwrap().remove(0).name
        };
        assert_eq!(first(None, 3), "old");
        assert_eq!(first(Some("cellar"), 3), "old");
        assert_eq!(first(Some("cellar"), 1), "fast");
        assert_eq!(first(None, 4), "big", "a node that takes no upload is no candidate");
    }

    #[test]
    fn an_invalid_value_is_rejected_with_its_field_name() {
        assert!(chosen("!", "", "").unwrap_err().starts_with("node is '!'"));
        assert!(chosen("", "", "ssd").unwrap_err().contains("disk=ssd"));
    }
}
