// Reads a large GeoJSON file piece by piece, so that it is never one string and the page stays responsive.

import type { Annotation } from "./annotation.ts";
import { decoderFor, parse, readFeatures } from "./geojson.ts";

const PIECE_BYTES = 1 << 19;
const [QUOTE, BACKSLASH, COMMA, OPEN_LIST, CLOSE_LIST, OPEN_OBJECT, CLOSE_OBJECT] = Array.from('"\\,[]{}', (sign) => sign.charCodeAt(0));

/** Yields the file's shapes in groups.  */
export async function* streamGeoJson(file: Blob, pieceBytes = PIECE_BYTES): AsyncGenerator<Annotation[]> {
  const splitter = new FeatureSplitter();
  let shapes = 0;
  const read = (json: string): Annotation[] => {
    const group = readFeatures(parse(json), shapes);
    shapes += group.length;
    return group;
  };
  let decoder: TextDecoder | undefined;
  for (let at = 0; at < file.size; at += pieceBytes) {
    const bytes = new Uint8Array(await file.slice(at, at + pieceBytes).arrayBuffer());
    decoder ??= decoderFor(bytes);
    const features = splitter.push(decoder.decode(bytes, { stream: true }));
    if (features !== undefined) yield read(`[${features}]`);
  }
  // The remaining text is the collection without its features, or a file with a single feature.
  yield read(splitter.rest());
}

/** Cuts complete entries out of the outermost list, or out of the outermost object's "features". */
class FeatureSplitter {
  /** The text outside the list. */
  private outside = "";
  /** The text in the list that has not been returned. */
  private pending = "";
  private depth = 0;
  /** The depth of the list's entries, or 0 outside it. */
  private listDepth = 0;
  private inString = false;
  private escaped = false;

  /** Returns the entries that this text completes, separated by commas. */
  push(text: string): string | undefined {
    let { depth, inString, escaped } = this;
    let [start, end] = [0, -1];
    const complete: string[] = [];
    for (let at = 0; at < text.length; at += 1) {
      const code = text.charCodeAt(at);
      if (inString) {
        inString = escaped || code !== QUOTE;
        escaped = !escaped && code === BACKSLASH;
      } else if (code === QUOTE) {
        inString = true;
      } else if (code === COMMA) {
        if (depth === this.listDepth) end = at;
      } else if (code === OPEN_LIST || code === OPEN_OBJECT) {
        depth += 1;
        if (code === OPEN_OBJECT || this.listDepth > 0 || depth > 2) continue;
        this.outside += text.slice(start, at + 1);
        start = at + 1;
        if (depth === 1 || /"features"\s*:\s*\[$/.test(this.outside.slice(-200))) this.listDepth = depth;
      } else if (code === CLOSE_LIST || code === CLOSE_OBJECT) {
        if (this.listDepth > 0 && depth === this.listDepth) {
          complete.push(this.pending + text.slice(start, at));
          [this.pending, this.listDepth, start] = ["", 0, at];
        }
        depth -= 1;
      }
    }
    Object.assign(this, { depth, inString, escaped });
    if (this.listDepth === 0) {
      this.outside += text.slice(start);
    } else if (end >= start) {
      complete.push(this.pending + text.slice(start, end));
      this.pending = text.slice(end + 1);
    } else {
      this.pending += text.slice(start);
    }
    return complete.length > 0 ? complete.join(",") : undefined;
  }

  rest(): string {
    return this.outside;
  }
}
