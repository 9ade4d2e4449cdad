//! Tests with valid, damaged and malicious archives.

use super::*;
use ::tar::{EntryType, Header};
use ::zip::{ZipWriter, write::SimpleFileOptions};
use std::io::{Cursor, Write as _};

const MANIFEST_TEXT: &str =
    "name = 'count-cells'\nversion = '1.0.0'\ndescription = 'Counts'\nkind = 'process'\ncommand = ['./count']";

/// Unpacks into a temporary folder and checks that nothing else is left behind.
fn unpacked(package: &[u8], limits: &UnpackLimits) -> Result<(tempfile::TempDir, Package), String> {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("file");
    fs::write(&file, package).unwrap();
    let into = dir.path().join("p-1");
    let package = unpack(&file, &into, limits);
    let beside = fs::read_dir(dir.path()).unwrap().count();
    assert_eq!(beside, 1 + usize::from(package.is_ok()), "something is left");
    package.map(|package| (dir, package)).map_err(|rejection| rejection.to_string())
}

fn rejection(package: &[u8]) -> String {
    unpacked(package, &UnpackLimits::default()).map(|(_, package)| package).unwrap_err()
}

/// Returns a minimal package with additional entries.
fn zipped(write: impl FnOnce(&mut ZipWriter<Cursor<Vec<u8>>>)) -> Vec<u8> {
    let mut archive = ZipWriter::new(Cursor::default());
    archive.start_file("pipeline.toml", SimpleFileOptions::default()).unwrap();
    archive.write_all(MANIFEST_TEXT.as_bytes()).unwrap();
    archive.start_file("count", SimpleFileOptions::default().unix_permissions(0o755)).unwrap();
    archive.write_all(b"#!/bin/sh").unwrap();
    write(&mut archive);
    archive.finish().unwrap().into_inner()
}

fn zip_of(name: &str, mode: u32, bytes: &[u8]) -> Vec<u8> {
    zipped(|archive| {
        archive.start_file(name, SimpleFileOptions::default().unix_permissions(mode)).unwrap();
        archive.write_all(bytes).unwrap();
    })
}

/// Replaces every occurrence of `from`.
fn forged(mut archive: Vec<u8>, from: &[u8], to: &[u8]) -> Vec<u8> {
    let offsets: Vec<usize> = (0..=archive.len() - from.len()).filter(|at| archive[*at..].starts_with(from)).collect();
    assert!(!offsets.is_empty());
    offsets.into_iter().for_each(|at| archive[at..at + to.len()].copy_from_slice(to));
    archive
}

/// Returns a tar entry without validating its name.
fn tar_entry(kind: EntryType, name: &str, target: &str, mode: u32, bytes: &[u8]) -> Vec<u8> {
    let mut header = Header::new_gnu();
    header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
    header.as_old_mut().linkname[..target.len()].copy_from_slice(target.as_bytes());
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_size(bytes.len() as u64);
    header.set_cksum();
    let mut entry = [header.as_bytes(), bytes].concat();
    entry.resize(entry.len().next_multiple_of(512), 0);
    entry
}

fn file(name: &str, bytes: &[u8]) -> Vec<u8> {
    tar_entry(EntryType::Regular, name, "", 0o644, bytes)
}

fn of_package(folder: &str) -> Vec<u8> {
    let program = tar_entry(EntryType::Regular, &format!("{folder}count"), "", 0o755, b"#!/bin/sh");
    [file(&format!("{folder}pipeline.toml"), MANIFEST_TEXT.as_bytes()), program].concat()
}

/// Returns a Zstandard frame (RFC 8878) of raw blocks, followed by `zeros` blocks of 128 KiB of zeros.
fn frame(bytes: &[u8], zeros: usize) -> Vec<u8> {
    let mut frame = vec![0x28, 0xb5, 0x2f, 0xfd, 0, 0x68];
    let block = |kind: u32, len: usize, is_last: bool| {
        let header = u32::from(is_last) | kind << 1 | (len as u32) << 3;
        header.to_le_bytes()[..3].to_vec()
    };
    for piece in bytes.chunks(100_000) {
        frame.extend([&block(0, piece.len(), false), piece].concat());
    }
    (0..zeros).for_each(|_| frame.extend([block(1, 128 << 10, false), vec![0]].concat()));
    frame.extend(block(0, 0, true));
    frame
}

fn tarred(entries: &[Vec<u8>]) -> Vec<u8> {
    frame(&[of_package(""), entries.concat(), vec![0; 1024]].concat(), 0)
}

fn gzipped(bytes: &[u8]) -> Vec<u8> {
    let mut archive = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    archive.write_all(bytes).unwrap();
    archive.finish().unwrap()
}

fn xz(bytes: &[u8], level: u32) -> Vec<u8> {
    let mut archive = liblzma::write::XzEncoder::new(Vec::new(), level);
    archive.write_all(bytes).unwrap();
    archive.finish().unwrap()
}

#[test]
fn all_kinds_of_archive_become_the_same_package() {
    let zip = zipped(|archive| {
        archive.add_symlink("bin", "lib/../lib", SimpleFileOptions::default()).unwrap();
        archive.start_file("lib/data", SimpleFileOptions::default()).unwrap();
        archive.start_file("__MACOSX/._lib", SimpleFileOptions::default()).unwrap();
        archive.write_all(b"of somebody's Mac").unwrap();
    });
    let entries = [
        tar_entry(EntryType::Symlink, "bin", "lib/../lib", 0o777, b""),
        tar_entry(EntryType::Directory, "lib/", "", 0o2755, b""),
        file("lib/data", b""),
    ];
    let tar = [of_package(""), entries.concat(), vec![0; 1024]].concat();
    for archive in
        [zip, tarred(&entries), gzipped(&tar), [gzipped(&tar[..999]), gzipped(&tar[999..])].concat(), xz(&tar, 6)]
    {
        let (dir, package) = unpacked(&archive, &UnpackLimits::default()).unwrap();
        assert_eq!(package.folder, dir.path().join("p-1"));
        assert_eq!(package.manifest.title(), "count-cells@1.0.0");
        assert_eq!(package.form, json!({"type": "object", "additionalProperties": false}));
        assert_eq!(package, Package::open(&package.folder).unwrap());
        let mode = |name: &str| fs::metadata(package.folder.join(name)).unwrap().permissions().mode() & 0o111;
        assert_eq!((mode("count"), mode("lib/data")), (0o111, 0));
        assert!(package.folder.join("bin/data").is_file());
        assert_eq!(fs::read_dir(&package.folder).unwrap().count(), 4);
    }
}

#[test]
fn a_single_wrapping_folder_is_stripped() {
    let long = "d/".repeat(60);
    let name = format!("top/{}", "n".repeat(150));
    let pax = format!("path={name}\n");
    let pax = format!("{} {pax}", pax.len() + 4);
    let entries = [
        of_package("top/"),
        tar_entry(EntryType::XHeader, "pax", "", 0o644, pax.as_bytes()),
        file("cut short", b"by pax"),
        tar_entry(EntryType::GNULongName, "././@LongLink", "", 0o644, format!("top/{}gnu\0", &long[..80]).as_bytes()),
        file("cut short", b"by gnu"),
        tar_entry(EntryType::Link, "top/again", "top/count", 0o644, b""),
        vec![0; 1024],
    ];
    // In several frames, with one that carries no data.
    let tar = entries.concat();
    let skipped = [0x50, 0x2a, 0x4d, 0x18, 3, 0, 0, 0, 1, 2, 3];
    let archive = [&skipped[..], &frame(&tar[..1000], 0), &skipped, &frame(&tar[1000..], 0)].concat();
    let (_dir, package) = unpacked(&archive, &UnpackLimits::default()).unwrap();
    let read = |name: &str| fs::read_to_string(package.folder.join(name)).unwrap();
    assert_eq!(read(&"n".repeat(150)), "by pax");
    assert_eq!(read(&format!("{}gnu", &long[..80])), "by gnu");
    assert_eq!(read("again"), "#!/bin/sh");
}

#[test]
fn unsafe_entries_are_rejected_by_name() {
    let link = |name: &str, target: &str| {
        zipped(|archive| archive.add_symlink(name, target, SimpleFileOptions::default()).unwrap())
    };
    let tar = |kind, name: &str, target: &str| tarred(&[tar_entry(kind, name, target, 0o644, b"")]);
    let set_uid = tarred(&[tar_entry(EntryType::Regular, "su", "", 0o4755, b"")]);
    let through = [tar_entry(EntryType::Symlink, "way", "..", 0o777, b""), file("way/out", b"x")];
    for (archive, name, reason) in [
        (zip_of("../evil", 0o644, b"x"), "../evil", "'..'"),
        (zip_of("/etc/cron.d/evil", 0o644, b"x"), "/etc/cron.d/evil", "outside"),
        (forged(zip_of("a_b", 0o644, b"x"), b"a_b", b"a\\b"), "a\\b", "backslash"),
        (forged(zip_of("a_b", 0o644, b"x"), b"a_b", b"a\0b"), "ab", "control"),
        (link("passwd", "/etc/passwd"), "passwd", "outside"),
        (link("sub/up", "../../x"), "sub/up", "outside"),
        (link("self", "self"), "self", "loop"),
        (tar(EntryType::Regular, "a/../../evil", ""), "a/../../evil", "'..'"),
        (tar(EntryType::Link, "shadow", "../../etc/shadow"), "shadow", "'..'"),
        (tar(EntryType::Link, "later", "not/there"), "later", "no such file"),
        (tar(EntryType::Char, "null", ""), "null", "neither"),
        (tar(EntryType::Fifo, "pipe", ""), "pipe", "neither"),
        (set_uid, "su", "setuid"),
        (tarred(&through), "way/out", "not a folder"),
        (tarred(&[file("twice", b"1"), file("twice", b"2")]), "twice", "twice"),
        (tarred(&[file("count/in", b"1")]), "count/in", "not a folder"),
    ] {
        let rejection = rejection(&archive);
        assert!(rejection.contains(name) && rejection.contains(reason), "{name}: {rejection}");
    }
}

#[test]
fn bombs_are_refused_before_they_fill_anything() {
    let large = 200 << 20;
    let mut header = Header::new_gnu();
    header.set_path("zeros").unwrap();
    header.set_size(large);
    header.set_mode(0o644);
    header.set_cksum();
    let bomb = frame(&[&of_package("")[..], header.as_bytes()].concat(), 1700);
    assert!(bomb.len() < 10_000 && rejection(&bomb).contains("bomb"));
    // A long name can be a bomb too.
    let mut header = Header::new_gnu();
    header.set_entry_type(EntryType::GNULongName);
    header.set_size(large);
    header.set_cksum();
    assert!(rejection(&frame(&[&of_package("")[..], header.as_bytes()].concat(), 1700)).contains("too long"));

    assert!(rejection(&zip_of("zeros", 0o644, &vec![0; 65 << 20])).contains("bomb"));
    let zip = zip_of("zeros", 0o644, &vec![0; 2 << 20]);
    let few = |limits| unpacked(&zip, &limits).map(|(_, package)| package).unwrap_err();
    assert!(few(UnpackLimits { bytes: 1 << 20, ..UnpackLimits::default() }).contains("1 MiB"));
    assert!(few(UnpackLimits { entries: 2, ..UnpackLimits::default() }).contains("more than 2"));
}

#[test]
fn a_zip_is_checked_against_its_directory() {
    let honest = zip_of("some/file", 0o644, b"0123456789");
    assert!(unpacked(&honest, &UnpackLimits::default()).is_ok());
    let entry = honest.windows(4).rposition(|window| window == b"PK\x01\x02").unwrap();
    // A wrong size.
    let mut lying = honest.clone();
    lying[entry + 24..entry + 28].copy_from_slice(&3_u32.to_le_bytes());
    assert!(rejection(&lying).contains("some/file"));
    // Overlapping entries.
    let first = honest.windows(4).position(|window| window == b"PK\x01\x02").unwrap();
    let mut sharing = honest.clone();
    sharing.copy_within(first + 42..first + 46, entry + 42);
    sharing.copy_within(first + 16..first + 28, entry + 16);
    assert!(rejection(&sharing).contains("overlapping"), "{}", rejection(&sharing));
    // A duplicate name.
    let twice = forged(zip_of("other", 0o644, b"x"), b"other", b"count");
    assert!(rejection(&twice).contains("twice"));
    // An end record with too few entries.
    let mut fewer = honest.clone();
    let end = honest.windows(4).rposition(|window| window == b"PK\x05\x06").unwrap();
    fewer[end + 8..end + 12].copy_from_slice(&[2, 0, 2, 0]);
    assert!(rejection(&fewer).contains("number of entries"), "{}", rejection(&fewer));
}

#[test]
fn truncated_and_damaged_archives_are_rejected() {
    let zip = zip_of("data", 0o644, &[7; 5000]);
    let entries = [of_package(""), file("data", &[7; 5000]), vec![0; 1024]].concat();
    let tar = tarred(&[file("data", &[7; 5000])]);
    for archive in [&zip, &tar, &gzipped(&entries), &xz(&entries, 6)] {
        for cut in [3, 100, archive.len() / 2, archive.len() - 5] {
            assert!(unpacked(&archive[..cut], &UnpackLimits::default()).is_err(), "{cut}");
        }
    }
    // Complete frames that contain a truncated archive.
    assert!(rejection(&frame(&of_package(""), 0)).contains("truncated"));
    assert!(rejection(b"hello").contains("neither a .zip"));
    assert!(rejection(b"").contains("neither a .zip"));
}

#[test]
fn manifest_and_parameter_schema_are_validated() {
    let of = |files: &[(&str, &str)]| {
        let files: Vec<u8> = files.iter().flat_map(|(name, text)| file(name, text.as_bytes())).collect();
        rejection(&frame(&[files, vec![0; 1024]].concat(), 0))
    };
    assert!(of(&[("readme", "")]).contains("no 'pipeline.toml'"));
    assert!(of(&[("pipeline.toml", "name = 'a'\nversion = 1")]).contains("line 2"));
    assert!(of(&[("pipeline.toml", &MANIFEST_TEXT.replace("count-cells", "tissue"))]).contains("built-in"));
    assert!(of(&[("pipeline.toml", MANIFEST_TEXT)]).contains("'./count'"));
    assert!(of(&[("pipeline.toml", MANIFEST_TEXT), ("count", "")]).contains("chmod"));
    let in_path = MANIFEST_TEXT.replace("./count", "python3");
    assert!(of(&[("pipeline.toml", &in_path), ("form.json", "[]")]).contains("object"));
    assert!(of(&[("pipeline.toml", &in_path), ("form.json", &" ".repeat(70_000))]).contains("64 KiB"));
}

/// An `.xz` declares its memory requirement, and a small archive may expand enormously.
#[test]
fn limits_also_apply_to_gzip_and_xz() {
    // The first block header is at offset 12 (.xz file format, 3.1): length in units of 4 bytes, flags, the LZMA2
    // filter with one byte for the dictionary size, and a checksum.
    let mut greedy = xz(&of_package(""), 1);
    let len = (usize::from(greedy[12]) + 1) * 4;
    let header = &mut greedy[12..12 + len];
    assert_eq!(header[2..4], [0x21, 1]);
    // 1 GiB.
    header[4] = 36;
    let mut sum = flate2::Crc::new();
    sum.update(&header[..len - 4]);
    header[len - 4..].copy_from_slice(&sum.sum().to_le_bytes());
    assert!(rejection(&greedy).contains("256 MiB of memory"), "{}", rejection(&greedy));

    let bomb = [of_package(""), file("zeros", &vec![0; 40 << 20]), vec![0; 1024]].concat();
    for archive in [gzipped(&bomb), xz(&bomb, 1)] {
        let limits = UnpackLimits { bytes: 10 << 20, ..UnpackLimits::default() };
        assert!(unpacked(&archive, &limits).is_err());
    }
}

#[test]
fn icons_and_documents_are_found_by_their_usual_names() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("source");
    crate::new_package(&folder, "count-cells", crate::Template::Python).unwrap();
    let about = || Package::open(&folder).map(|package| (package.manifest.icon, package.manifest.documents));
    assert_eq!(about().unwrap(), (None, vec!["README.md".to_owned()]));
    for name in ["icon.png", "Documentation.pdf", "logo.svg", "manual.html"] {
        fs::write(folder.join(name), "x").unwrap();
    }
    assert_eq!(
        about().unwrap(),
        (Some("icon.png".to_owned()), ["README.md", "Documentation.pdf"].map(str::to_owned).to_vec())
    );
    let manifest = fs::read_to_string(folder.join(MANIFEST)).unwrap();
    fs::write(folder.join(MANIFEST), format!("icon = 'logo.svg'\ndocuments = ['manual.html']\n{manifest}")).unwrap();
    assert_eq!(about().unwrap(), (Some("logo.svg".to_owned()), vec!["manual.html".to_owned()]));
    fs::remove_file(folder.join("manual.html")).unwrap();
    assert!(about().unwrap_err().to_string().contains("'manual.html'"));
    fs::write(folder.join("manual.html"), "x").unwrap();
    fs::write(folder.join("logo.svg"), vec![b' '; 2 << 20]).unwrap();
    assert!(about().unwrap_err().to_string().contains("'logo.svg', which is too large"));
}

#[test]
fn a_parameter_schema_may_have_a_byte_order_mark() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("source");
    crate::new_package(&folder, "count-cells", crate::Template::Python).unwrap();
    let text = "{\r\n  \"type\": \"object\"\r\n}\r\n";
    let utf16 = "\u{feff}".encode_utf16().chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect();
    for bytes in [format!("\u{feff}{text}").into_bytes(), utf16] {
        fs::write(folder.join(FORM), bytes).unwrap();
        assert_eq!(Package::open(&folder).unwrap().form, json!({"type": "object"}));
    }
    fs::write(folder.join(FORM), "{\n\u{a0}\"type\": \"object\"}").unwrap();
    let error = Package::open(&folder).unwrap_err().to_string();
    assert!(error.contains("this line contains a no-break space (U+00A0)"), "{error}");
}

#[test]
fn a_folder_is_packed_into_the_same_bytes_each_time() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("source");
    crate::new_package(&folder, "count-cells", crate::Template::Python).unwrap();
    fs::create_dir_all(folder.join("lib/__pycache__")).unwrap();
    fs::write(folder.join("lib/__pycache__/main.pyc"), "left out").unwrap();
    std::os::unix::fs::symlink("../main.py", folder.join("lib/link")).unwrap();
    let (one, other) = (dir.path().join("one.zip"), folder.join("other.zip"));
    pack(&folder, &one).unwrap();
    fs::write(folder.join("README.md"), fs::read(folder.join("README.md")).unwrap()).unwrap();
    pack(&folder, &other).unwrap();
    // The previous archive is now inside the folder.
    let packed = pack(&folder, &other).unwrap();
    assert!(fs::read(&one).unwrap() == fs::read(&other).unwrap());

    let package = unpack(&one, &dir.path().join("p-1"), &UnpackLimits::default()).unwrap();
    assert_eq!((package.manifest, package.form), (packed.manifest, packed.form));
    assert!(package.folder.join("lib/link").is_file() && !package.folder.join("lib/__pycache__").exists());

    std::os::unix::fs::symlink("/etc/passwd", folder.join("passwd")).unwrap();
    assert!(pack(&folder, &one).unwrap_err().to_string().contains("passwd"));
    assert!(!dir.path().join("one.zip.new").exists());
}
