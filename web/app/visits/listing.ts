// Fetches the slides of a visit. All of them come from what its link or open space gives to any program.

import type { LinkedSlides, ReadingLink, SpaceFile } from "../api/generated.ts";
import { serverPages } from "../api/paging.ts";
import { ifAbsent } from "../api/problem.ts";
import type { Material } from "../api/types.ts";
import { leftOutOfVisit, type VisitedSlide } from "../api/visit.ts";
import { api, store } from "../services.ts";

const FILES_PER_PAGE = 1_000;
/** Without a login, the list of a space does not say what a node has found in each file. */
const SLIDE_NAME =
  /\.(avs|bif|btf|czi|dcm|jp2|jpe?g|ndpi|png|qptiff|scn|svs|svslide|tiff?|(mrxs|vms|vmu|vsi|zarr)(\.(tar|zip))?)$/i;
const PSEUDONYM = /^slide-([0-9a-f]{16})(\.|$)/;

export function openReadingLink(of: { space?: string; material?: string }): Promise<ReadingLink> {
  return api.post<ReadingLink>("/v1/me/reading-link", of);
}

export async function* slidesOfLink(key: string): AsyncGenerator<VisitedSlide[]> {
  let cursor: string | undefined;
  do {
    const page = await api.post<LinkedSlides>("/v1/link/slides", { key, cursor });
    if (cursor === undefined) leftOutOfVisit.value = page.left_out ?? 0;
    yield page.items.map(({ id, path }) => ({
      id,
      path: readable(id, path),
      base: `/t/${encodeURIComponent(key)}/slides/${path.split("/").map(encodeURIComponent).join("/")}/-`,
      ...(page.annotations && { annotations: { key, slide: path } }),
    }));
    cursor = page.next_cursor ?? undefined;
  } while (cursor !== undefined);
}

/** Shortens a pseudonym to what a class can read out, and takes the id out of the name of a file without a key. */
function readable(id: string, path: string): string {
  const digits = PSEUDONYM.exec(path)?.[1];
  if (digits !== undefined && id === `m-${digits}`) return `Slide ${digits.slice(0, 6).toUpperCase()}`;
  return path.replace(`.${id}`, "");
}

export async function* slidesOfOpenSpace(space: string): AsyncGenerator<VisitedSlide[]> {
  // First, because a slide whose address was sent may have no key, or an unusual name.
  const { openId } = store.state;
  const open = openId && (await api.get<Material>(`/v1/materials/${openId}`).catch(ifAbsent));
  if (open && open.space === space) yield [openSlide(open.id, open.key ?? open.name)];
  const pages = serverPages<SpaceFile>(api, `/v1/spaces/${encodeURIComponent(space)}/files`, FILES_PER_PAGE);
  let cursor: string | undefined;
  do {
    const page = await pages(cursor);
    yield page.items.filter(isSlide).map(({ material, key }) => openSlide(material, key));
    cursor = page.next_cursor;
  } while (cursor !== undefined);
}

function isSlide({ key, media_type: type }: SpaceFile): boolean {
  return SLIDE_NAME.test(key) || type.startsWith("application/vnd.microtome.slide");
}

function openSlide(id: string, path: string): VisitedSlide {
  return { id, path, base: `/v1/materials/${id}` };
}
