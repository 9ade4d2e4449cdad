//! Chooses the node for an uploader's partial uploads. The parts of a file arrive as separate, often concurrent
//! requests, and the uploader is the only thing that links them.
//!
//! Uses weighted rendezvous hashing: each node gets a score from the uploader and the node id, and the highest score
//! wins. Every leader therefore picks the same node while it has free space, and the same fallback after that.
//! Uploaders are spread in proportion to disk size.

use microtome_proto::NodeId;

/// Returns the score for `sender` of a node whose disk has `weight` bytes.
pub(crate) fn rendezvous_score(sender: &str, node: &NodeId, weight: u64) -> f64 {
    // −w / ln(u) for uniform u: the probability of the highest score is proportional to the weight.
    let bits = mix(fnv(sender.as_bytes().iter().chain([&0]).chain(node.as_str().as_bytes())));
    let uniform = ((bits >> 11) as f64 + 0.5) / (1_u64 << 53) as f64;
    -(weight.max(1) as f64) / uniform.ln()
}

/// FNV-1a.
fn fnv<'a>(bytes: impl Iterator<Item = &'a u8>) -> u64 {
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3))
}

/// SplitMix64 finaliser. FNV has poor avalanche in the high bits.
const fn mix(mut bits: u64) -> u64 {
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(sender: &str, nodes: &[(u64, u64)]) -> u64 {
        let score = |&(nth, weight): &(u64, u64)| rendezvous_score(sender, &NodeId::from_counter(nth), weight);
        nodes.iter().max_by(|a, b| score(a).total_cmp(&score(b))).unwrap().0
    }

    #[test]
    fn senders_are_spread_in_proportion_to_disk_size() {
        let nodes = [(1, 1 << 40), (2, 1 << 40), (3, 2 << 40)];
        let mut counts = [0; 3];
        for nth in 0..4000 {
            counts[chosen(&format!("lab|10.0.{}.{}", nth / 250, nth % 250), &nodes) as usize - 1] += 1;
        }
        for (count, expected) in counts.iter().zip([1000, 1000, 2000_i32]) {
            assert!((count - expected).abs() < 150, "{counts:?}");
        }
    }

    #[test]
    fn a_sender_keeps_its_node_while_others_come_and_go() {
        let all: Vec<_> = (1..=8).map(|nth| (nth, 1 << 40)).collect();
        for nth in 0..200 {
            let sender = format!("sender {nth}");
            let node = chosen(&sender, &all);
            assert_eq!(node, chosen(&sender, &all));
            let without = |gone: u64| all.iter().copied().filter(|(nth, _)| *nth != gone).collect::<Vec<_>>();
            for gone in (1..=8).filter(|gone| *gone != node) {
                assert_eq!(chosen(&sender, &without(gone)), node);
            }
            assert_ne!(chosen(&sender, &without(node)), node);
        }
    }
}
