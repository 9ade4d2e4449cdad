//! Integration tests: all formats, comparisons with other readers on real slides, and malformed files.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stderr)]

mod common;

mod aperio;
mod argos_and_huron;
mod channels;
mod czi;
mod deep_zoom;
mod dicom;
mod export_generated_files;
mod generic;
mod hostile;
mod hostile_vendors;
mod iiif;
mod image_roles;
mod mirax;
mod mutations;
mod ndpi;
mod odd_values;
mod ome;
mod ome_sets;
mod open_cost;
mod philips;
mod pixel_formats;
mod qptiff;
mod real_slide_comparison;
mod redaction;
mod reported_files;
mod sakura;
mod scn;
mod slide_archives;
mod standalone;
mod standalone_profiles;
mod subpixel;
mod transcoding;
mod ventana_and_trestle;
mod vms;
mod vsi;
