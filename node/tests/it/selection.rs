//! Images, focal planes and channels in the URLs of tiles and regions.

use crate::pixels::{decoded, get, get_error, node_with};
use microtome_proto::slide::{SlideAxis, SlideDescription};
use microtome_slide::Slide;
use reqwest::header;
use std::{collections::HashSet, sync::Arc};

/// An OME-TIFF of 16-bit planes of 8 × 8 pixels: an image with two channels in three focal planes, and a second one.
/// All pixels of the nth plane are `1000 + n`.
fn ome_tiff() -> Vec<u8> {
    let xml = r#"<OME xmlns="http://www.openmicroscopy.org/Schemas/OME/2016-06"><Image><Pixels SizeC="2" SizeZ="3"/></Image>
        <Image Name="second"><Pixels/></Image></OME>"#;
    let mut file = [b"II*\0\0\0\0\0", xml.as_bytes()].concat();
    let mut link = 4;
    for plane in 0..7u16 {
        let pixels = file.len();
        file.extend((1000 + plane).to_le_bytes().repeat(64));
        let directory = file.len() as u32;
        file[link..link + 4].copy_from_slice(&directory.to_le_bytes());
        let fields = [(256, 4, 1, 8), (257, 4, 1, 8), (258, 4, 1, 16), (270, 2, xml.len(), 8), (273, 4, 1, pixels)];
        file.extend([fields.len() as u8, 0]);
        for (tag, kind, count, value) in fields {
            file.extend([tag | kind << 16, count, value].into_iter().flat_map(|word| (word as u32).to_le_bytes()));
        }
        link = file.len();
        file.extend([0; 4]);
    }
    file
}

#[tokio::test]
async fn a_node_refuses_a_doubtful_image_under_a_policy_by_itself() {
    let (node, id) = node_with(&ome_tiff()).await;
    for (policy, status) in [("nothing", 200), ("label", 403), ("identifiers", 403)] {
        let response = node.request("GET", &format!("/internal/v1/blobs/{id}/shared/{policy}")).send().await.unwrap();
        assert_eq!(response.status(), status);
        assert_eq!(response.text().await.unwrap().contains("gives out only slides"), status == 403);
    }
}

#[tokio::test]
async fn the_description_lists_what_can_be_selected() {
    let (node, id) = node_with(&ome_tiff()).await;
    let describe = async |query: &str| {
        get(&node, &format!("/v1/materials/{id}/slide{query}")).await.json::<SlideDescription>().await.unwrap()
    };
    let first = describe("").await;
    assert_eq!(
        (first.images.len(), first.image, first.z, first.t),
        (2, Some(0), Some(SlideAxis { count: 3, index: 1 }), None)
    );
    let channels: Vec<_> = first.channels.iter().map(|channel| (channel.color.as_str(), channel.max)).collect();
    assert_eq!(channels, [("ff0000", 1002), ("00ff00", 1003)]);
    let second = describe("?image=1").await;
    assert_eq!((second.image, second.z, second.channels.len()), (Some(1), None, 1));
    assert_eq!(second.slide.deep_zoom, format!("/dzi/{id}.dzi?image=1"));
}

#[tokio::test]
async fn every_image_route_follows_the_selection() {
    let (node, id) = node_with(&ome_tiff()).await;
    for path in [
        format!("/tiles/{id}/0/0_0.jpg?"),
        format!("/dzi/{id}_files/3/0_0.png?"),
        format!("/iiif/3/{id}/full/max/0/default.png?"),
        format!("/regions/{id}?w=8&h=8&format=png&"),
    ] {
        let mut tags = HashSet::new();
        for (query, colour) in [
            ("", [255, 255, 0]),
            ("channels=1:0000ff", [0, 0, 255]),
            ("channels=0:1000-1005&z=2", [204, 0, 0]),
            ("channels=0:1000-1005&z=0", [0, 0, 0]),
            ("image=1", [255; 3]),
        ] {
            let response = get(&node, &format!("{path}{query}")).await;
            assert!(tags.insert(response.headers()[header::ETAG].clone()), "{path}{query}");
            let image = Slide::open(Arc::new(response.bytes().await.unwrap().to_vec())).unwrap();
            let pixel = image.region(0, 0, 0, 1, 1).unwrap().data;
            assert!(pixel.iter().zip(colour).all(|(have, want)| have.abs_diff(want) <= 2), "{path}{query}: {pixel:?}");
        }
        assert_eq!(get_error(&node, &format!("{path}z=3")).await, (404, "outside_slide".to_owned()));
        for query in ["z=-1", "channels=DAPI", "channels=0:9-1"] {
            assert_eq!(get_error(&node, &format!("{path}{query}")).await, (400, "bad_request".to_owned()));
        }
    }
}

#[tokio::test]
async fn regions_of_16_bits_have_the_stored_values() {
    let (node, id) = node_with(&ome_tiff()).await;
    let path = |query: &str| format!("/regions/{id}?w=1&h=1&{query}");
    let raw = get(&node, &path("format=raw&bits=16&z=2")).await;
    assert_eq!(raw.headers()["microtome-samples"], "2");
    assert_eq!(raw.bytes().await.unwrap(), [1004u16, 1005].map(u16::to_le_bytes).concat());
    let png = get(&node, &path("format=png&bits=16&channels=1")).await.bytes().await.unwrap();
    assert_eq!(image::load_from_memory(&png).unwrap().into_luma16().into_raw(), [1003]);
    let tiff = get(&node, &path("format=tiff&image=1")).await.bytes().await.unwrap();
    assert_eq!(Slide::open(Arc::new(tiff.to_vec())).unwrap().samples(0, 0, 0, 1, 1).unwrap().data, [1006]);
    assert_eq!(decoded(&get(&node, &path("format=png")).await.bytes().await.unwrap()).data, [255, 255, 0]);
    for query in ["bits=16", "format=png&bits=12", "format=tiff&icc=srgb"] {
        assert_eq!(get_error(&node, &path(query)).await, (400, "bad_request".to_owned()), "{query}");
    }
}
