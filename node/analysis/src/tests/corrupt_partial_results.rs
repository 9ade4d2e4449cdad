//! Partial results come from other machines and are untrusted.

use super::{from_bytes, merge, parts, synthetic_slide, to_bytes};
use crate::{Analysis, AnalysisError, Request, SlideShard, steps};
use std::ops::ControlFlow;

fn error_message(analysis: Analysis, slide: &microtome_slide::Slide, parts: &[Vec<u8>]) -> String {
    match merge(analysis, slide, parts) {
        Err(error @ AnalysisError::Parts(_)) => error.to_string(),
        Err(error) => panic!("{error}"),
        Ok((result, _)) => panic!("{result}"),
    }
}

#[test]
fn missing_duplicate_and_foreign_parts_are_rejected() {
    let (slide, _) = synthetic_slide(1300, 1800, 2);
    let (other, _) = synthetic_slide(1300, 1900, 2);
    let three = parts(Analysis::Focus, &slide, 3);
    let rejected = |parts: &[&Vec<u8>]| {
        let parts: Vec<Vec<u8>> = parts.iter().map(|&part| part.clone()).collect();
        error_message(Analysis::Focus, &slide, &parts)
    };
    let [first, second, third] = &three[..] else { panic!("three") };
    assert!(rejected(&[first, third]).contains("missing"), "{}", rejected(&[first, third]));
    assert!(rejected(&[second, third]).contains("missing"));
    assert!(rejected(&[first, second]).contains("missing"));
    assert!(rejected(&[]).contains("missing"));
    assert!(rejected(&[first, second, second, third]).contains("twice"));
    let whole = &parts(Analysis::Focus, &slide, 1)[0];
    assert!(rejected(&[first, whole]).contains("twice"));
    assert!(rejected(&[&parts(Analysis::Stain, &slide, 1)[0]]).contains("'stain'"));
    assert!(rejected(&[&parts(Analysis::Focus, &other, 1)[0]]).contains("1300 × 1900"));
    let invalid_shard = steps::measure(
        Analysis::Focus,
        &Request::new(&slide, &std::env::temp_dir()),
        SlideShard { index: 3, count: 3 },
        &mut |_| ControlFlow::Continue(()),
    );
    assert!(matches!(invalid_shard, Err(AnalysisError::Parts(_))));
}

#[test]
fn malformed_parts_are_rejected() {
    let (slide, _) = synthetic_slide(700, 500, 2);
    let good = &parts(Analysis::Nuclei, &slide, 1)[0];
    assert_eq!(&to_bytes(&from_bytes(good).unwrap()), good);
    for bytes in [&b""[..], b"microtome part", b"PNG", &good[..good.len() - 1], &[&good[..], b"0"].concat()] {
        assert!(matches!(from_bytes(bytes), Err(AnalysisError::Parts(_))), "{bytes:?}");
    }
    // A version mismatch is reported differently from corruption.
    let mut newer = parts(Analysis::Focus, &slide, 1).remove(0);
    newer["microtome part".len()] = 9;
    assert!(from_bytes(&newer).unwrap_err().to_string().contains("version"));
}

/// Any corruption must lead to an error or a result, never a panic.
#[test]
fn corrupt_parts_never_panic() {
    let (slide, _) = synthetic_slide(700, 500, 2);
    let folder = tempfile::tempdir().unwrap();
    let request = Request::new(&slide, folder.path());
    let mut state = 1_u32;
    let mut random = move |below: usize| {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (state >> 8) as usize % below
    };
    let rounds = test_requirements::quick_or_long(120, 400);
    for &analysis in Analysis::ALL {
        let good = &parts(analysis, &slide, 1)[0];
        let (mut accepted, mut rejected) = (0, 0);
        for round in 0..rounds {
            let mut bytes = good.clone();
            // Half of the mutations hit the header, which holds counts and positions.
            let reach = if round % 2 == 0 { 120.min(bytes.len()) } else { bytes.len() };
            for _ in 0..=random(3) {
                let at = random(reach);
                match random(4) {
                    0 => bytes[at] = random(256) as u8,
                    1 => bytes[at] = 255,
                    2 => bytes[at] ^= 1 << random(8),
                    _ => drop(bytes.splice(at..at, [0x80; 9].into_iter().take(random(9)))),
                }
            }
            match from_bytes(&bytes).and_then(|part| steps::merge(analysis, &request, vec![part])) {
                Ok(_) => accepted += 1,
                Err(AnalysisError::Parts(_)) => rejected += 1,
                Err(error) => panic!("{error}"),
            }
        }
        assert!(
            rejected > rounds / 4 && accepted + rejected == rounds,
            "{analysis:?}: {accepted} taken, {rejected} refused"
        );
    }
}
