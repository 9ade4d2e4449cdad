// Downloads whole files. They are buffered so that they can be saved under their name, which a cross-origin link cannot
// set.

import type { Api } from "../api/api.ts";
import { startRestore } from "../api/archive.ts";
import { fixedToken, type MaterialTokens } from "../api/material_tokens.ts";
import { Problem } from "../api/problem.ts";
import type { Material } from "../api/types.ts";
import { holdersOf } from "../files/sources.ts";
import { MaterialSource } from "../pixels/material_reader.ts";
import type { NodeHealth } from "../pixels/replicas.ts";

/** Larger files are downloaded directly. */
const BUFFERED_BYTES_MAX = 200e6;
const BLOB_LIFETIME_MS = 120_000;

export class Downloads {
  constructor(
    private readonly api: Api,
    private readonly tokens: MaterialTokens,
    private readonly health: NodeHealth,
  ) {}

  async save(id: string): Promise<void> {
    const { material, source } = await this.find(id);
    const blob = await this.blob(material, source, BUFFERED_BYTES_MAX);
    if (!blob) {
      await Promise.all([this.tokens.of(id).credentials(), source.findWays()]);
      Object.assign(document.createElement("a"), { href: source.url(`${pathOf(id)}?download=true`), target: "_blank", rel: "noopener" }).click();
      return;
    }
    saveBlob(blob, material.name);
  }

  /** Returns the contents, or undefined if they exceed `lenMax` bytes. `token` replaces the page's credentials. */
  async read(id: string, lenMax: number, token?: string): Promise<Blob | undefined> {
    const { material, source } = await this.find(id, token);
    return this.blob(material, source, lenMax);
  }

  /** Asks a node for a part of the material, so that it gets ready. An archived or smaller file is left alone. */
  async touch(id: string, part: string, sizeMin: number): Promise<void> {
    const material = await this.api.get<Material>(`/v1/materials/${id}`);
    if (material.state === "archived" || material.size < sizeMin) return;
    const source = new MaterialSource(this.health, this.tokens.of(id));
    source.update(holdersOf(material));
    await source.answer(`/v1/materials/${id}/${part}`, new AbortController().signal);
  }

  /** Starts the restore of an archived file, and then throws. */
  async find(id: string, token?: string): Promise<{ material: Material; source: MaterialSource }> {
    const material = await this.api.get<Material>(`/v1/materials/${id}`, token);
    if (material.state === "archived") {
      await startRestore(this.api, id);
      throw new Problem(503, "restoring", "The file is being restored from the archive", material.name, "Try again in a moment.");
    }
    const source = new MaterialSource(this.health, token === undefined ? this.tokens.of(id) : fixedToken(token));
    source.update(holdersOf(material));
    return { material, source };
  }

  private async blob({ id, size }: Material, source: MaterialSource, lenMax: number): Promise<Blob | undefined> {
    return size > lenMax ? undefined : source.file(pathOf(id));
  }
}

export function saveBlob(blob: Blob, name: string): void {
  const url = URL.createObjectURL(blob);
  Object.assign(document.createElement("a"), { href: url, download: name }).click();
  // The browser will have started the download by then.
  setTimeout(() => URL.revokeObjectURL(url), BLOB_LIFETIME_MS);
}

function pathOf(id: string): string {
  return `/v1/materials/${id}/file`;
}
