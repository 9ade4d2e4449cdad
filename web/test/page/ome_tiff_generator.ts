// Makes a fluorescence OME-TIFF whose planes each have one value.

const SIDE = 256;

/** An image with two channels in three focal planes, and a second image. The values have 12 bits. */
export function makeOmeTiff(): Buffer {
  const xml = `<OME xmlns="http://www.openmicroscopy.org/Schemas/OME/2016-06">
    <Image Name="Cells"><Pixels SizeX="${SIDE}" SizeY="${SIDE}" SizeC="2" SizeZ="3" SignificantBits="12">
      <Channel Name="DAPI" Color="65535"/><Channel Name="FITC" Color="16711935"/></Pixels></Image>
    <Image Name="Control"><Pixels SizeX="${SIDE}" SizeY="${SIDE}"/></Image></OME>`;
  const values = [500, 800, 1000, 2000, 200, 400, 3000];
  const parts: Buffer[] = [Buffer.from("II*\0\0\0\0\0"), Buffer.from(xml)];
  let link = parts[0]!.subarray(4);
  for (const value of values) {
    const at = Buffer.concat(parts).length;
    const pixels = Buffer.from(new Uint16Array(SIDE * SIDE).fill(value).buffer);
    // Tag, type, count and value of: width, height, bits, description, strip offset.
    const fields = [[256, 4, 1, SIDE], [257, 4, 1, SIDE], [258, 4, 1, 16], [270, 2, xml.length, 8], [273, 4, 1, at]] as const;
    const words = fields.flatMap(([tag, type, count, first]) => [tag | (type << 16), count, first]);
    link.writeUInt32LE(at + pixels.length);
    link = Buffer.alloc(4);
    parts.push(pixels, Buffer.from([fields.length, 0]), Buffer.from(Uint32Array.from(words).buffer), link);
  }
  return Buffer.concat(parts);
}
