// Previews and restores of archived files.

import type { Api } from "./api.ts";
import { ifAbsent, Problem } from "./problem.ts";

/** Resolves to undefined if the file has no such preview. */
export async function loadPreview(api: Api, id: string, name: "thumbnail" | "overview" | "label", signal: AbortSignal): Promise<HTMLImageElement | undefined> {
  const stream = await api.stream(`/v1/materials/${id}/previews/${name}`, signal).catch(ifAbsent);
  if (!stream) return undefined;
  const blob = await new Response(stream).blob();
  const image = Object.assign(new Image(), { alt: "", src: URL.createObjectURL(blob) });
  await image.decode();
  return image;
}

export async function startRestore(api: Api, id: string): Promise<void> {
  try {
    await api.post(`/v1/materials/${id}/unarchive`);
  } catch (thrown) {
    if (!(thrown instanceof Problem && thrown.status === 403)) throw thrown;
    // A link to one slide may only read. A read starts the restore too, and fails until that is done.
    await api.get(`/v1/materials/${id}/slide`).catch(() => undefined);
  }
}
