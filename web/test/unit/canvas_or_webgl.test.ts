import assert from "node:assert/strict";
import { test } from "node:test";
import { hasHardwareWebGl } from "../../app/viewer/slide/canvas_or_webgl.ts";

function usesWebGl(renderer: string | null): boolean {
  const gl = renderer && { getExtension: () => null, getParameter: () => renderer };
  return hasHardwareWebGl({ getContext: () => gl } as unknown as HTMLCanvasElement);
}

test("WebGL is only used with a graphics card", () => {
  assert.equal(usesWebGl("ANGLE (Intel, Intel(R) UHD Graphics 630 Direct3D11)"), true);
  for (const renderer of [null, "ANGLE (Google, SwiftShader driver)", "llvmpipe (LLVM 15.0.7)", "ANGLE (Microsoft Basic Render Driver)"]) {
    assert.equal(usesWebGl(renderer), false, String(renderer));
  }
});
