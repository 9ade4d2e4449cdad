// A slide of one uncompressed tile: pink tissue on the left, glass on the right.

const SIDE = 512;
const PIXELS_AT = 256;

export function smallSlide(tissueFraction = 0.5): Uint8Array {
  const length = SIDE * SIDE * 3;
  const file = Buffer.alloc(PIXELS_AT + length, 245);
  const rgbImage = { 256: SIDE, 257: SIDE, 258: 8, 259: 1, 262: 2, 277: 3 };
  const oneTile = { 322: SIDE, 323: SIDE, 324: PIXELS_AT, 325: length };
  const tags = Object.entries({ ...rgbImage, ...oneTile });
  file.fill(0, 0, PIXELS_AT).write("II*\0\x08");
  let at = file.writeUInt16LE(tags.length, 8);
  for (const [tag, value] of tags) {
    at = file.writeUInt16LE(Number(tag), at);
    at = file.writeUInt16LE(4, at); // Type LONG.
    at = file.writeUInt32LE(1, at);
    at = file.writeUInt32LE(value, at);
  }
  for (let row = PIXELS_AT; row < file.length; row += SIDE * 3) {
    file.fill(Buffer.from([200, 100, 170]), row, row + SIDE * tissueFraction * 3);
  }
  return file;
}
