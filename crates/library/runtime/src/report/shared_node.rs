//! Detects whether the failure of one node would leave the voters without a quorum.

use quorate_proto::{VoterIndex, VoterList, VoterSet};

/// Finds a node whose failure would leave no quorum. Returns the node's name and the voters on that node.
///
/// `node_of` returns a voter's node, if known. A node with only one voter is never reported.
pub fn shared_node<'a>(
    list: VoterList,
    node_of: impl Fn(VoterIndex) -> Option<&'a str>,
) -> Option<(&'a str, VoterSet)> {
    let deciding = list.voters_counted_for_quorum();
    deciding.iter().filter_map(&node_of).find_map(|node| {
        let there: VoterSet = deciding.iter().filter(|&voter| node_of(voter) == Some(node)).collect();
        (there.len() > 1 && !list.is_quorum(deciding.without(there))).then_some((node, there))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_hosting_several_voters_is_reported_if_node_failure_breaks_quorum() {
        for (nodes, expected) in [
            ("a b c", None),
            ("a b b", Some(("b", 2))),
            ("a a a", Some(("a", 3))),
            ("a ? ?", None),
            ("a ? a", Some(("a", 2))),
            ("a a b b c", None),
            ("a b b a b", Some(("b", 3))),
            ("a", None),
        ] {
            let nodes: Vec<_> = nodes.split(' ').map(|node| (node != "?").then_some(node)).collect();
            let found = shared_node(VoterList::of(nodes.len()), |voter| nodes[voter]);
            assert_eq!(found.map(|(node, voters)| (node, voters.len())), expected, "{nodes:?}");
        }
    }
}
