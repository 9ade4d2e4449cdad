// Starts uploads, unless their files are here already, and keeps what has become of them.

import { signal } from "@preact/signals";
import { findMaterials } from "../api/search.ts";
import { isRestarting } from "../api/session.ts";
import type { Material } from "../api/types.ts";
import { confirmCase } from "../intake/filing.tsx";
import { concurrencyLimit } from "../live/concurrency_limit.ts";
import { api, navigate, store } from "../services.ts";
import { notices } from "../ui/notices.tsx";
import { namesHidden } from "../ui/privacy.ts";
import { type Arrival, examine, filedAnyway } from "./case_assignment.ts";
import { Uploads } from "./upload_queue.ts";

/** Files of one name that are compared with a new one. */
const NAMESAKES_MAX = 100;

export interface Repeat {
  file: File;
  caseId: string | undefined;
}

export const arrivals = signal<Arrival[]>([]);
export const repeats = signal<Repeat[]>([]);
/** The number of files that are being looked up, before or after their upload. */
export const examining = signal(0);

const inTurn = concurrencyLimit(4);

async function counted<T>(task: () => Promise<T>): Promise<T> {
  examining.value += 1;
  return inTurn(task).finally(() => (examining.value -= 1));
}

export const uploads = new Uploads(api, store, {
  show: (material) => navigate(`/view/${material}`),
  arrived: (id, name, key) => {
    notices.hide(key);
    arrivals.value = [...arrivals.value, { id, name }];
    if (store.state.access === "full") void counted(async () => updateArrival(await examine(api, id, name)));
  },
  warn: (text, key) => notices.show(namesHidden.value ? "An upload was interrupted." : text, "warn", key),
});

// The files would stay outside their cases.
window.addEventListener("beforeunload", (event) => examining.value > 0 && !isRestarting() && event.preventDefault());

export function updateArrival(arrival: Arrival): void {
  arrivals.value = arrivals.value.map((other) => (other.id === arrival.id ? arrival : other));
}

export async function uploadNew(files: File[], caseId?: string): Promise<void> {
  // If the question cannot be asked, a slide that names another case waits for a person.
  const accepted = caseId ? await confirmCase(caseId, "names", files.map(({ name }) => name)).catch(() => []) : [];
  if (!accepted) return;
  for (const { name } of accepted) filedAnyway.add(`${caseId} ${name}`);
  const isKnown = await Promise.all(files.map((file) => store.state.me && counted(() => isStored(file, caseId)).catch(() => false)));
  repeats.value = [...repeats.value, ...files.filter((_, at) => isKnown[at]).map((file) => ({ file, caseId }))];
  uploads.add(files.filter((_, at) => !isKnown[at]), caseId ? { case: caseId } : undefined);
}

export function uploadRepeats(): void {
  for (const { file, caseId } of repeats.value) uploads.add([file], caseId ? { case: caseId } : undefined);
  repeats.value = [];
}

/** A broken copy does not count: sending the file again is its remedy. Nor does a single one, which the sender must be told of. */
async function isStored({ name, size }: File, caseId = ""): Promise<boolean> {
  const { items } = await findMaterials(api, { q: name, case: caseId, limit: NAMESAKES_MAX });
  const isSound = ({ blake3, state, content, population_live: copies }: Material): boolean => {
    const lacksSecondCopy = state === "degraded" && copies < 2;
    return blake3 !== undefined && state !== "unavailable" && !lacksSecondCopy && content?.kind !== "unreadable";
  };
  return items.some(({ material }) => material.name.normalize() === name.normalize() && material.size === size && isSound(material));
}
