// Chooses how tiles are drawn. WebGL without a graphics card is several times slower than a 2D canvas.

const SOFTWARE = /swiftshader|llvmpipe|softpipe|software|basic render/i;

let chosen: ("auto" | "canvas")[] | undefined;

/** OpenSeadragon's drawers, in order of preference. */
export function chooseDrawer(): ("auto" | "canvas")[] {
  return (chosen ??= hasHardwareWebGl() ? ["auto", "canvas"] : ["canvas"]);
}

export function hasHardwareWebGl(canvas = document.createElement("canvas")): boolean {
  const gl = canvas.getContext("webgl", { failIfMajorPerformanceCaveat: true });
  if (!gl) return false;
  // Browsers do not report the caveat for every software renderer.
  const info = gl.getExtension("WEBGL_debug_renderer_info");
  const renderer = String(gl.getParameter(info?.UNMASKED_RENDERER_WEBGL ?? gl.RENDERER));
  gl.getExtension("WEBGL_lose_context")?.loseContext();
  return !SOFTWARE.test(renderer);
}
