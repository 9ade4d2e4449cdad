// Finds damage in a JPEG's compressed data. Nodes send a scanner's tiles as they are, and a browser paints whatever it can
// decode of a damaged one, without an error. This follows the Huffman codes (ITU-T T.81, F.2.2), and computes no pixels.

const MARKERS = { baseline: 0xc0, tables: 0xc4, scan: 0xda, restartInterval: 0xdd };
const TABLES_CACHED_MAX = 32;

/** By the next 16 bits: the length of their code times 256, plus its symbol. 0 if there is no such code. */
type Table = Uint16Array;

interface Scan {
  /** Those of one minimum coded unit. */
  blocks: { dc: Table; ac: Table }[];
  units: number;
  unitsPerRestart: number;
  data: Uint8Array;
}

/** The tiles of a slide mostly share their tables. */
const cachedTables = new Map<string, Table>();

/** Anything but a baseline JPEG with one scan is left to the browser. */
export function isDamagedJpeg(bytes: Uint8Array): boolean {
  const scan = readHeader(bytes);
  if (!scan) return false;
  let left = scan.units;
  for (const interval of restartIntervals(scan.data)) {
    const units = Math.min(left, scan.unitsPerRestart);
    if (!hasUnits(interval, scan.blocks, units)) return true;
    left -= units;
  }
  return left > 0;
}

function wordAt(bytes: Uint8Array, at: number): number {
  return ((bytes[at] ?? 0) << 8) | (bytes[at + 1] ?? 0);
}

function readHeader(bytes: Uint8Array): Scan | undefined {
  const tables = new Map<number, Table>();
  let frame: Uint8Array | undefined;
  let unitsPerRestart = 0;
  for (let at = 2; bytes[at] === 0xff; ) {
    const marker = bytes[at + 1];
    const body = bytes.subarray(at + 4, at + 2 + wordAt(bytes, at + 2));
    at += 4 + body.length;
    if (marker === MARKERS.baseline) frame = body;
    if (marker === MARKERS.tables) readTables(body, tables);
    if (marker === MARKERS.restartInterval) unitsPerRestart = wordAt(body, 0);
    if (marker === MARKERS.scan) {
      const layout = frame && layoutOf(frame, body, tables);
      return layout && { ...layout, unitsPerRestart: unitsPerRestart || layout.units, data: bytes.subarray(at) };
    }
  }
  return undefined;
}

function layoutOf(
  frame: Uint8Array,
  scan: Uint8Array,
  tables: Map<number, Table>,
): Pick<Scan, "blocks" | "units"> | undefined {
  const components = frame[5] ?? 0;
  if (components === 0 || scan[0] !== components) return undefined;
  const blocks: Scan["blocks"] = [];
  const unit = { width: 8, height: 8 };
  for (let component = 0; component < components; component += 1) {
    const sampling = components === 1 ? 0x11 : (frame[7 + 3 * component] ?? 0);
    const selectors = scan[2 + 2 * component] ?? 0;
    const dc = tables.get(selectors >> 4);
    const ac = tables.get(0x10 | (selectors & 15));
    if (!dc || !ac) return undefined;
    blocks.push(...Array((sampling >> 4) * (sampling & 15)).fill({ dc, ac }));
    unit.width = Math.max(unit.width, 8 * (sampling >> 4));
    unit.height = Math.max(unit.height, 8 * (sampling & 15));
  }
  return { blocks, units: Math.ceil(wordAt(frame, 3) / unit.width) * Math.ceil(wordAt(frame, 1) / unit.height) };
}

function readTables(body: Uint8Array, tables: Map<number, Table>): void {
  for (let at = 0; at < body.length; ) {
    const end = at + 17 + body.subarray(at + 1, at + 17).reduce((sum, count) => sum + count, 0);
    const definition = body.subarray(at + 1, end);
    const key = String.fromCharCode(...definition);
    const table = cachedTables.get(key) ?? buildTable(definition);
    if (cachedTables.size >= TABLES_CACHED_MAX) cachedTables.clear();
    cachedTables.set(key, table);
    tables.set(body[at] ?? 0, table);
    at = end;
  }
}

/** The definition has the number of codes of each length, and then their symbols. */
function buildTable(definition: Uint8Array): Table {
  const table = new Uint16Array(1 << 16);
  let filled = 0;
  let next = 16;
  for (let length = 1; length <= 16; length += 1) {
    const span = 1 << (16 - length);
    for (const symbol of definition.subarray(next, next + (definition[length - 1] ?? 0))) {
      table.fill((length << 8) | symbol, filled, filled + span);
      filled += span;
      next += 1;
    }
  }
  return table;
}

/** Removes stuffed bytes, and stops at any marker but the next restart. */
function restartIntervals(data: Uint8Array): Uint8Array[] {
  const intervals: Uint8Array[] = [];
  const plain = new Uint8Array(data.length);
  let start = 0;
  let end = 0;
  for (let at = 0; at < data.length; at += 1) {
    const byte = data[at] ?? 0;
    while (data[at] === 0xff) at += 1;
    if (byte !== 0xff || data[at] === 0) {
      plain[end] = byte;
      end += 1;
    } else if (data[at] === 0xd0 + (intervals.length % 8)) {
      intervals.push(plain.subarray(start, end));
      start = end;
    } else break;
  }
  return [...intervals, plain.subarray(start, end)];
}

function hasUnits(data: Uint8Array, blocks: Scan["blocks"], units: number): boolean {
  let bit = 0;
  for (let unit = 0; unit < units; unit += 1) {
    for (const { dc, ac } of blocks) {
      for (let coefficient = 0; coefficient < 64; coefficient += 1) {
        const window = (wordAt(data, bit >> 3) << 8) | (data[(bit >> 3) + 2] ?? 0);
        const entry = (coefficient === 0 ? dc : ac)[(window >> (8 - (bit & 7))) & 0xffff] ?? 0;
        if (entry === 0) return false;
        bit += (entry >> 8) + (entry & 15);
        const endsBlock = coefficient > 0 && (entry & 0xff) === 0;
        if (endsBlock) break;
        coefficient += (entry >> 4) & 15;
        if (coefficient > 63 && (entry & 15) > 0) return false;
      }
    }
    if (bit > 8 * data.length) return false;
  }
  return true;
}
