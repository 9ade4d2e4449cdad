//! What clients, coordinators and nodes agree on, so that a coordinator can stand in for the nodes.

/// Below this path, a coordinator serves the nodes' [public routes](is_node_route).
pub const PREFIX: &str = "/relay";
/// Value of [`ADDRESSES`](crate::proxy::ADDRESSES) from a client that chooses its way itself. It is given the nodes'
/// addresses even where other programs are relayed.
pub const DIRECT: &str = "direct";
/// In a response to such a client, this header says that the server relays. Between servers, it has the base URL that
/// stands for all nodes.
pub const HEADER: &str = "microtome-relay";
/// A client sends this header to get it back with the coordinators' URLs, which spaces separate.
pub const COORDINATORS: &str = "microtome-coordinators";
/// Here a node tells a random text. The relay does not pass it on, so only those who reach the node know it.
pub const MARK_PATH: &str = "/mark";
/// With the parameters `node` and `mark`, a coordinator answers 204 if the node at that URL has that mark.
pub const CHECK_PATH: &str = "/mark/check";

/// Whether a path belongs to what clients ask of nodes.
pub fn is_node_route(path: &str) -> bool {
    let mut parts = path.split('/').skip(1);
    match (parts.next(), parts.next(), parts.next(), parts.next()) {
        (Some("tiles" | "dzi" | "iiif" | "regions" | "t" | "dicomweb"), Some(_), _, _)
        | (Some("v1"), Some("uploads"), Some(_), None) => true,
        (Some("v1"), Some("materials"), Some(_), Some(part)) => {
            ["file", "files", "files.zip", "dicom", "slide", "icc", "associated", "shapes"].contains(&part)
        }
        _ => false,
    }
}

/// Splits the URL of a [node's route](is_node_route) into the server's base URL and the route with its query.
pub fn split_node_url(url: &str) -> Option<(&str, &str)> {
    let (base, route) = crate::proxy::split_base(url)?;
    if is_node_route(route.split('?').next()?) { Some((base, route)) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_routes_with_users_data_are_relayed() {
        for path in ["/tiles/m-1/0/0_0.jpg", "/dzi/m-1.dzi", "/v1/uploads/m-1", "/v1/materials/m-1/files/a/b", "/t/x/y"]
        {
            assert!(is_node_route(path), "{path}");
        }
        for path in ["", "/", MARK_PATH, "/metrics", "/checks/m-1", "/internal/v1/identity", "//tiles/m-1", "/v1/login"]
        {
            assert!(!is_node_route(path), "{path}");
        }
    }
}
