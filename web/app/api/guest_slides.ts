// How a guest, of a consultation or on a visit, reaches a slide without its record.

import type { Api } from "./api.ts";
import { consulted, consultedPath } from "./consultation.ts";
import { Problem } from "./problem.ts";
import type { Material, Replica } from "./types.ts";
import { visitedSlides } from "./visit.ts";

/** The coordinator stands in for the replicas. It redirects each request to a node that has the slide now. */
export function guestMaterial(api: Api, id: string): Material {
  const name = nameOf(id);
  if (name === undefined) {
    throw new Problem(404, "not_found", "Not found", "there is no such slide here", "Choose one from the list.");
  }
  const replicas: Replica[] = [{ node: "", url: api.server, state: "verified", live: true, generation: 0 }];
  const unknown = { created_at: "", media_type: "", size: 0, population: 1, population_live: 1, view: "" };
  return { id, name, replicas, state: "ready", ...unknown };
}

/** What `/v1/materials/ID` is to somebody with a login. */
export function guestBase({ id, name }: Pick<Material, "id" | "name">): string {
  return visitedSlides.peek()?.get(id)?.base ?? `${consultedPath("slides", name)}/-`;
}

function nameOf(id: string): string | undefined {
  const visited = visitedSlides.peek()?.get(id);
  if (visited) return visited.path.slice(visited.path.lastIndexOf("/") + 1);
  return consulted.value?.slides.find((slide) => slide.id === id)?.name;
}
