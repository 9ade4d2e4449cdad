// Brightness, contrast, gamma and channel colours, applied to a tile's pixels.

export type Rgb = [number, number, number];

export interface Adjustment {
  /** Factors; 1 changes nothing. A gamma above 1 lightens the middle tones. */
  brightness: number;
  contrast: number;
  gamma: number;
  /** How red, green and blue are shown. */
  channels: { shown: boolean; colour: string }[];
}

export const NEUTRAL: Adjustment = {
  brightness: 1,
  contrast: 1,
  gamma: 1,
  channels: ["#ff0000", "#00ff00", "#0000ff"].map((colour) => ({ shown: true, colour })),
};

export function isNeutral(adjustment: Adjustment): boolean {
  return JSON.stringify(adjustment) === JSON.stringify(NEUTRAL);
}

export function unpackRgb(packed: number): Rgb {
  return [(packed >> 16) & 255, (packed >> 8) & 255, packed & 255];
}

export function fromHex(colour: string): Rgb {
  return unpackRgb(Number.parseInt(colour.slice(1), 16));
}

export function toHex([red, green, blue]: Rgb): string {
  return `#${((red << 16) | (green << 8) | blue).toString(16).padStart(6, "0")}`;
}

/** Changes RGBA pixels in place. */
export function adjust(pixels: Uint8ClampedArray, { brightness, contrast, gamma, channels }: Adjustment): void {
  const curve = Float32Array.from({ length: 256 }, (_, value) => {
    const linear = ((value / 255) * brightness - 0.5) * contrast + 0.5;
    return Math.min(1, Math.max(0, linear)) ** (1 / gamma);
  });
  const [r, g, b] = channels.map(({ shown, colour }) => (shown ? fromHex(colour) : [0, 0, 0])) as [Rgb, Rgb, Rgb];
  for (let i = 0; i < pixels.length; i += 4) {
    const red = curve[pixels[i] ?? 0] ?? 0;
    const green = curve[pixels[i + 1] ?? 0] ?? 0;
    const blue = curve[pixels[i + 2] ?? 0] ?? 0;
    pixels[i] = red * r[0] + green * g[0] + blue * b[0];
    pixels[i + 1] = red * r[1] + green * g[1] + blue * b[1];
    pixels[i + 2] = red * r[2] + green * g[2] + blue * b[2];
  }
}
