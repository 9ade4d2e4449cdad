// Turns a refusal into a visit: for a reader under a policy, and for somebody without a login in an open space.

import { token } from "../api/credential_storage.ts";
import type { ReadingLink } from "../api/generated.ts";
import { Problem } from "../api/problem.ts";
import { PLACE_KEYS } from "../api/session.ts";
import type { Material, Space } from "../api/types.ts";
import { beginVisit, endVisit, spaceInAddress } from "../api/visit.ts";
import { api, isGuest, store } from "../services.ts";
import { Button, type Child } from "../ui/controls.tsx";
import { useLoad } from "../ui/hooks.ts";
import { openReadingLink } from "./listing.ts";

const WANTS_LOGIN_KEY = `${PLACE_KEYS}wants-login`;

export interface Entrance {
  /** The page may be about to become a visit, so it should not show a refusal yet. */
  isPending: boolean;
  /** For a reader who also uploads, and so needs the space's ordinary page too. */
  offer?: ReadingLink | undefined;
}

export function useEntrance(): Entrance {
  const { access, route, problem, material, me } = store.state;
  const space = spaceInAddress();
  const slide = route.material;
  const isRefused = slide === undefined ? space !== undefined : !material && [403, 404].includes(problem?.status ?? 0);
  let enter: (() => Promise<Entrance>) | undefined;
  if (isGuest) enter = undefined;
  else if (access === "none" && (slide ?? space) !== undefined) enter = () => enterOpenSpace(space, slide);
  else if (me && !me.administrator && isRefused) enter = () => enterAsReader(space, slide);
  const { value, error } = useLoad(() => enter?.().catch(stay), [enter === undefined, access === "none", space, slide]);
  return value ?? { isPending: enter !== undefined && error === undefined };
}

/** Leaves an open space for the login form, at the same address. */
export function askForLogin(): void {
  sessionStorage.setItem(WANTS_LOGIN_KEY, location.pathname);
  endVisit();
}

async function enterOpenSpace(named: string | undefined, slide: string | undefined): Promise<Entrance> {
  const wantsLogin = sessionStorage.getItem(WANTS_LOGIN_KEY) === location.pathname;
  sessionStorage.removeItem(WANTS_LOGIN_KEY);
  if (wantsLogin || token() !== undefined) return { isPending: false };
  const path = location.pathname;
  const space = slide === undefined ? named : (await api.get<Material>(`/v1/materials/${slide}`)).space;
  if (space === undefined) return { isPending: false };
  await api.get(`/v1/spaces/${encodeURIComponent(space)}/files?limit=1`);
  if (path === location.pathname) beginVisit({ kind: "open", space }, slide);
  return { isPending: true };
}

async function enterAsReader(space: string | undefined, slide: string | undefined): Promise<Entrance> {
  const path = location.pathname;
  if (space !== undefined) {
    const { hide = "nothing" } = await api.get<Space>(`/v1/spaces/${encodeURIComponent(space)}`);
    if (hide === "nothing") return { isPending: false };
  }
  const link = await openReadingLink({ ...(space && { space }), ...(slide && { material: slide }) });
  if (link.may_upload && slide === undefined) return { isPending: false, offer: link };
  // An address from another reader has the slide's pseudonym already.
  if (path === location.pathname) beginVisit({ kind: "reader", space: link.space }, link.slide ?? slide);
  return { isPending: true };
}

/** The ordinary page has its own words for a refusal or an outage. */
function stay(thrown: unknown): Entrance {
  if (thrown instanceof Problem) return { isPending: false };
  throw thrown;
}

export function VisitOffer({ link: { space, hide } }: { link: ReadingLink }): Child {
  return (
    <p class="visit-offer">
      You can upload here, and view the slides without their {hide === "label" ? "labels" : "labels and names"}.
      <Button kind="primary" onClick={() => beginVisit({ kind: "reader", space })}>
        View the slides
      </Button>
    </p>
  );
}
