// Resolves material ids to names.

import type { Api } from "../api/api.ts";
import { Problem } from "../api/problem.ts";
import type { Material } from "../api/types.ts";
import { concurrencyLimit } from "./concurrency_limit.ts";
import type { State, Store } from "./store.ts";

export class MaterialNames {
  private readonly requested = new Set<string>();
  private readonly inTurn = concurrencyLimit(4);

  constructor(private readonly api: Api, private readonly store: Store<State>) {
    store.watch(["materials"], ({ materials = [] }) => this.add(materials));
  }

  /** Returns the name if it is available without a request. */
  cached(id: string): string | undefined {
    return this.store.state.names.get(id);
  }

  /** Returns the name, or the id while the name loads. */
  of(id: string): string {
    if (this.cached(id) === undefined && !this.requested.has(id)) {
      this.requested.add(id);
      const missing = (thrown: unknown) => ({ id, name: thrown instanceof Problem && thrown.status === 404 ? "A deleted file" : id });
      void this.inTurn(() => this.api.get<Material>(`/v1/materials/${id}`)).catch(missing).then((found) => this.add([found]));
    }
    return this.cached(id) ?? id;
  }

  private add(materials: { id: string; name: string }[]): void {
    const changed = materials.filter(({ id, name }) => this.cached(id) !== name).map(({ id, name }) => [id, name] as const);
    if (changed.length > 0) this.store.patch({ names: new Map([...this.store.state.names, ...changed]) });
  }
}
