import assert from "node:assert/strict";
import { test } from "node:test";
import { readFeatures } from "../../app/viewer/annotations/geojson.ts";
import { streamGeoJson } from "../../app/viewer/annotations/geojson_stream.ts";

const feature = (x: number) => ({ type: "Feature", geometry: { type: "Point", coordinates: [x, 2] }, properties: { name: `ä "],[{ \\${x}\\` } });
const features = [1, 2, 3].map(feature);

async function read(bytes: Uint8Array<ArrayBuffer>, pieceBytes: number) {
  const shapes = [];
  for await (const group of streamGeoJson(new Blob([bytes]), pieceBytes)) shapes.push(...group);
  return shapes;
}

test("pieces of any size give the same shapes as the whole file", async () => {
  const collection = { bbox: [0, 0, 9, 9], about: { features: [1] }, features, more: [1, 2] };
  for (const json of [collection, features, features[0], { features: [] }, [collection, collection]]) {
    const text = JSON.stringify(json, null, 1);
    for (const bytes of [Buffer.from(text), Buffer.from(`\ufeff${text}`), Buffer.from(`\ufeff${text}`, "utf16le")]) {
      const expected = readFeatures(JSON.parse(text));
      for (const pieceBytes of [1, 7, 200, 1e6]) assert.deepEqual(await read(bytes, pieceBytes), expected);
    }
  }
});

test("a file that is cut short is refused", async () => {
  const text = JSON.stringify({ features });
  for (const missing of [1, 2, 30]) await assert.rejects(read(Buffer.from(text.slice(0, -missing)), 50), /cut short/);
});
