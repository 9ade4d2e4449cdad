// A guest's access to one case. Its key belongs to the tab.

import { signal } from "@preact/signals";
import { BASE_PATH, pagePath, withBase } from "../base_path.ts";
import type { Api } from "./api.ts";
import type { AnnotationPage, Consultation } from "./generated.ts";
import { visitedSlides } from "./visit.ts";

const KEY = `microtome.consultation${BASE_PATH}`;

export const consulted = signal<Consultation | undefined>(undefined);

export function consultationKey(): string | undefined {
  // A new link replaces the key, and any other page is the user's own.
  if (!(pagePath().startsWith("/view/") || (pagePath() === "/consult" && !location.hash))) sessionStorage.removeItem(KEY);
  return sessionStorage.getItem(KEY) ?? undefined;
}

export async function unlockConsultation(api: Api, passcode: string | undefined): Promise<void> {
  const { key } = await api.post<{ key: string }>("/v1/consultation/unlock", { link: location.hash.slice(1), passcode });
  history.replaceState(null, "", withBase("/consult"));
  sessionStorage.setItem(KEY, key);
}

export function consultedPath(tree: "slides" | "files", name: string): string {
  return `/t/${consultationKey()}/${tree}/${encodeURIComponent(name)}`;
}

/** Where annotations are read and stored: the API itself, or what stands in for it for a guest. */
export type AnnotationApi = Pick<Api, "get" | "post">;

export function guestAnnotations(api: Api, id: string): AnnotationApi {
  const request = { key: consultationKey(), slide: consulted.value?.slides.find((slide) => slide.id === id)?.name ?? id };
  const none: AnnotationPage = { items: [], may_change: false, more: false, version: 0 };
  const read = async <T>(since: number): Promise<T> => {
    const ofLink = visitedSlides.peek()?.get(id)?.annotations;
    if (ofLink) return api.post<T>("/v1/link/annotations", { ...ofLink, since });
    return consulted.value?.annotates ? api.post<T>("/v1/consultation/annotations", { ...request, since }) : (none as T);
  };
  return {
    get: (path) => read(Number(/since=(\d+)/.exec(path)?.[1])),
    post: (_, body) => api.post("/v1/consultation/changes", { ...request, ...(body as object) }),
  };
}
