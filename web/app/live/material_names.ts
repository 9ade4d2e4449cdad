// Resolves material ids to names.

import type { Api } from "../api/api.ts";
import { Problem } from "../api/problem.ts";
import type { Material } from "../api/types.ts";
import type { State, Store } from "./store.ts";

const CONCURRENT_MAX = 4;

export class MaterialNames {
  private listed: ReadonlyMap<string, string> = new Map();
  private readonly waiting = new Set<string>();
  private inFlight = 0;

  constructor(
    private readonly api: Api,
    private readonly store: Store<State>,
  ) {
    store.watch(["materials"], ({ materials = [] }) => {
      this.listed = new Map(materials.map(({ id, name }) => [id, name]));
    });
  }

  /** Returns the name if it is available without a request. */
  cached(id: string): string | undefined {
    return this.listed.get(id) ?? this.store.state.names.get(id);
  }

  /** Returns the name, or the id while the name loads. The store's `names` changes when it arrives. */
  of(id: string): string {
    const cached = this.cached(id);
    if (cached !== undefined) return cached;
    // Wait for the material list, which probably has the name.
    if (this.store.state.materials !== undefined && !this.waiting.has(id)) {
      this.waiting.add(id);
      void this.fetchPending();
    }
    return id;
  }

  private async fetchPending(): Promise<void> {
    if (this.inFlight >= CONCURRENT_MAX) return;
    this.inFlight += 1;
    for (const id of this.waiting) {
      if (this.store.state.names.has(id)) continue;
      this.setName(id, id); // The placeholder prevents a second request.
      const name = await this.api.get<Material>(`/v1/materials/${id}`).then(
        (material) => material.name,
        (thrown: unknown) => (thrown instanceof Problem && thrown.status === 404 ? `${id}, deleted` : id),
      );
      this.setName(id, name);
      this.waiting.delete(id);
    }
    this.inFlight -= 1;
  }

  private setName(id: string, name: string): void {
    this.store.patch({ names: new Map(this.store.state.names).set(id, name) });
  }
}
