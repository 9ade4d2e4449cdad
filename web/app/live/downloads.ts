// Downloads whole files. They are buffered so that they can be saved under their name, which a cross-origin link cannot
// set.

import type { Api } from "../api/api.ts";
import { startRestore } from "../api/archive.ts";
import type { MaterialTokens } from "../api/material_tokens.ts";
import { Problem } from "../api/problem.ts";
import type { Material } from "../api/types.ts";
import { holdersOf } from "../api/sources.ts";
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
    const { material } = await this.find(id);
    if (material.size > BUFFERED_BYTES_MAX) return this.open(material, "file?download=true");
    saveBlob(await this.original(material).file(pathOf(id)), material.name);
  }

  /** Leaves the download of `part`, such as `files.zip`, to the browser. */
  async open(material: Material, part: string): Promise<void> {
    const href = await this.address(material, part);
    if (href === undefined) throw new Problem(503, "unavailable", "File unavailable", "no verified replica is available", "Try again in a moment.");
    Object.assign(document.createElement("a"), { href, target: "_blank", rel: "noopener" }).click();
  }

  /** Returns an address of `part` that works for a few minutes. */
  async address(material: Material, part: string): Promise<string | undefined> {
    const source = this.original(material);
    await Promise.all([this.tokens.of(material.id, "download").credentials(), source.findWays()]);
    return this.cachedAddress(material, part);
  }

  /** It has a token only for a while after `address`. */
  cachedAddress(material: Material, part: string): string | undefined {
    return this.original(material).url(`/v1/materials/${material.id}/${part}`);
  }

  /** Returns the contents, or undefined if they exceed `lenMax` bytes. */
  async read(id: string, lenMax: number): Promise<Blob | undefined> {
    const { material } = await this.find(id);
    return material.size > lenMax ? undefined : this.original(material).file(pathOf(id));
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
  async find(id: string): Promise<{ material: Material; source: MaterialSource }> {
    const material = await this.api.get<Material>(`/v1/materials/${id}`);
    if (material.state === "archived") {
      await startRestore(this.api, id);
      throw new Problem(503, "restoring", "The file is being restored from the archive", material.name, "Try again in a moment.");
    }
    const source = new MaterialSource(this.health, this.tokens.of(id));
    source.update(holdersOf(material));
    return { material, source };
  }

  /** The ticket for viewing gives no original. */
  private original(material: Material): MaterialSource {
    const source = new MaterialSource(this.health, this.tokens.of(material.id, "download"));
    source.update(holdersOf(material));
    return source;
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
