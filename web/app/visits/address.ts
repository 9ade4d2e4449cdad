// The addresses of a visit. Each of them leads back into it, after a reload or in another tab.

import { computed, signal } from "@preact/signals";
import { endVisit, LINK_PAGE, linkInAddress, spaceInAddress, type Visit, visitedSlides } from "../api/visit.ts";
import { pagePath } from "../base_path.ts";
import { folderPath, parseFolderPath } from "../files/folder_path.ts";
import { parameter, parameters } from "../router.ts";
import { store } from "../services.ts";
import { type Choice, choose, ordered } from "./choice.ts";

const EVERYTHING: Choice = { folder: "", words: "" };

/** That of the gallery, or of the gallery from which the open slide was reached. */
export const choice = signal(EVERYTHING);
export const orderedSlides = computed(() => ordered(visitedSlides.value?.values() ?? []));
export const chosenSlides = computed(() => choose(orderedSlides.value, choice.value));

export function galleryPath(visit: Visit, { folder, words }: Choice = EVERYTHING): string {
  const query = new URLSearchParams(words ? { q: words } : {});
  if (visit.kind === "link" && folder) query.set("folder", folder);
  const search = String(query) && `?${query}`;
  if (visit.kind === "link") return `${LINK_PAGE}${search}#link=${encodeURIComponent(visit.key)}`;
  return folderPath(visit.space, folder) + search;
}

export function slidePath(visit: Visit, id: string): string {
  if (visit.kind === "link") return `/view/${id}#link=${encodeURIComponent(visit.key)}`;
  return `/view/${id}?space=${encodeURIComponent(visit.space)}`;
}

export function followAddress(visit: Visit): void {
  const follow = (): void => {
    if (store.state.route.material !== undefined) keepSlideInVisit(visit);
    else if (isGallery(visit)) setChoice({ folder: folderInAddress(visit), words: parameter("q") });
    else endVisit();
  };
  store.watch(["route"], follow);
  // The router sets these before the route, so wait for that.
  parameters.subscribe(() => queueMicrotask(follow));
  window.addEventListener("hashchange", follow);
}

function isGallery(visit: Visit): boolean {
  if (visit.kind !== "link") return spaceInAddress() === visit.space;
  return pagePath() === LINK_PAGE && (linkInAddress() ?? "") === visit.key;
}

function folderInAddress(visit: Visit): string {
  const folder = visit.kind === "link" ? parameter("folder") : parseFolderPath(store.state.route.item ?? "")?.prefix;
  if (!folder) return "";
  return folder.endsWith("/") ? folder : `${folder}/`;
}

/** The viewer's own links, such as *Next slide*, name only the slide. */
function keepSlideInVisit(visit: Visit): void {
  const address = new URL(location.href);
  const key = linkInAddress();
  if (visit.kind !== "link") address.searchParams.set("space", visit.space);
  else if (key === undefined) address.hash += `${address.hash && "&"}link=${encodeURIComponent(visit.key)}`;
  else if (key !== visit.key) location.reload();
  // The search is not in the address, so that a link to the slide does not tell it.
  const remembered = (history.state as { choice?: Choice } | null)?.choice;
  if (remembered) setChoice(remembered);
  if (!remembered || address.href !== location.href) history.replaceState({ choice: choice.peek() }, "", address);
}

function setChoice(next: Choice): void {
  const { folder, words } = choice.peek();
  if (next.folder !== folder || next.words !== words) choice.value = next;
}
