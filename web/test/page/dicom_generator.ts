// A whole-slide DICOM instance with one uncompressed frame.

const SLIDE_CLASS = "1.2.840.10008.5.1.4.1.1.77.1.6";
const SIDE = 64;

function element(tag: number, form: string, value: string | number | Buffer): Buffer {
  const numbers = form === "US" ? Uint16Array : Uint32Array;
  const bytes = typeof value === "number" ? Buffer.from(numbers.of(value).buffer) : Buffer.from(value);
  const padded = Buffer.concat([bytes, Buffer.alloc(bytes.length % 2, form === "UI" ? 0 : " ")]);
  const size = form === "OB" ? Uint16Array.of(0, padded.length, 0) : Uint16Array.of(padded.length);
  return Buffer.concat([Buffer.from(Uint16Array.of(tag >>> 16, tag).buffer), Buffer.from(form), Buffer.from(size.buffer), padded]);
}

export function makeDicom(serial: number, accession: string, container: string): Buffer {
  const uid = `2.25.1${serial}`;
  const join = (...all: Parameters<typeof element>[]): Buffer => Buffer.concat(all.map((one) => element(...one)));
  const meta = join([0x00020002, "UI", SLIDE_CLASS], [0x00020003, "UI", `${uid}.3`], [0x00020010, "UI", "1.2.840.10008.1.2.1"]);
  const data = join(
    [0x00080008, "CS", "ORIGINAL\\PRIMARY\\VOLUME\\NONE"], [0x00080016, "UI", SLIDE_CLASS], [0x00080018, "UI", `${uid}.3`], [0x00080050, "SH", accession],
    [0x0020000d, "UI", `${uid}.1`], [0x0020000e, "UI", `${uid}.2`], [0x00209311, "CS", "TILED_FULL"],
    [0x00280002, "US", 3], [0x00280004, "CS", "RGB"], [0x00280006, "US", 0], [0x00280008, "IS", "1"], [0x00280010, "US", SIDE], [0x00280011, "US", SIDE],
    [0x00280100, "US", 8], [0x00280101, "US", 8], [0x00280102, "US", 7], [0x00280103, "US", 0],
    [0x00400512, "LO", container], [0x00480006, "UL", SIDE], [0x00480007, "UL", SIDE], [0x7fe00010, "OB", Buffer.alloc(3 * SIDE * SIDE, Buffer.of(200, 120, 170))],
  );
  return Buffer.concat([Buffer.alloc(128), Buffer.from("DICM"), element(0x00020000, "UL", meta.length), meta, data]);
}
