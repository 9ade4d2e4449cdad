// Helpers for 2D canvases.

export function createContext(width: number, height: number, settings?: CanvasRenderingContext2DSettings): CanvasRenderingContext2D {
  const context = Object.assign(document.createElement("canvas"), { width, height }).getContext("2d", settings);
  if (!context) throw new Error("the browser does not have enough memory for an image of this size");
  return context;
}

/** Empties the canvas and prepares it for drawing in CSS pixels. */
export function clearContext(context: CanvasRenderingContext2D, size: { x: number; y: number }): void {
  const { canvas } = context;
  const [width, height] = [Math.ceil(size.x * devicePixelRatio), Math.ceil(size.y * devicePixelRatio)];
  if (canvas.width !== width || canvas.height !== height) {
    Object.assign(canvas, { width, height });
    canvas.style.width = `${width / devicePixelRatio}px`;
  }
  context.resetTransform();
  context.clearRect(0, 0, width, height);
  context.scale(devicePixelRatio, devicePixelRatio);
}

/** Fits the canvas to the image, turned clockwise by `turns` quarters. */
export function drawTurned(canvas: HTMLCanvasElement, image: HTMLImageElement, turns: number, sideMax = Infinity): HTMLCanvasElement {
  const scale = Math.min(1, sideMax / Math.max(image.naturalWidth, image.naturalHeight));
  const [width, height] = [Math.ceil(image.naturalWidth * scale), Math.ceil(image.naturalHeight * scale)];
  [canvas.width, canvas.height] = turns % 2 === 0 ? [width, height] : [height, width];
  const context = canvas.getContext("2d");
  context?.translate(canvas.width / 2, canvas.height / 2);
  context?.rotate((turns * Math.PI) / 2);
  context?.drawImage(image, -width / 2, -height / 2, width, height);
  return canvas;
}
