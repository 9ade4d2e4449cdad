// A case's number and description, with the controls that every member of its team has.

import type { FoundCase, Team } from "../api/generated.ts";
import { NEEDS_A_CASE } from "../api/search.ts";
import { dotted, localTime, plural } from "../format.ts";
import { ignoreTypedPress } from "../ui/typing.ts";
import { api, store } from "../services.ts";
import { ActionButtons, type Actions } from "../ui/actions.tsx";
import { type Child, Chip } from "../ui/controls.tsx";
import { useLoad } from "../ui/hooks.ts";
import { caseName, namesHidden } from "../ui/privacy.ts";
import { CaseMenus } from "./case_menus.tsx";
import { nameOfLogin } from "../people/colleagues.ts";
import { SentConsultations } from "./consultation.tsx";

export function CaseHeader({ found, Heading, actions }: { found: FoundCase; Heading: "h1" | "h2"; actions: Actions }): Child {
  const team = useTeamName(found.case.team);
  return (
    <div class="case-header" key={found.case.id}>
      <div class="case-text">
        <div class="case-title"><Heading><a href={`/cases/${found.case.id}`}>{caseName(found.case)}</a></Heading><Chip tone="busy" text={isUnread(found) && "Unread"} /><Chip tone="warn" text={found.case.hold && "Held"} /></div>
        <p class="case-description">{!namesHidden.value && found.case.description}</p>
        <p class="muted">{dotted(progressOf(found), Heading === "h1" && dotted(team && `Team ${team}`, nameOfLogin(found.creator), localTime(found.active_at)))}</p>
        <OpenWorkChips found={found} />
        <SentConsultations of={found.case} />
      </div>
      <div class="case-controls" onKeyDown={ignoreTypedPress}><CaseMenus of={[found]} /><ActionButtons of={actions} /></div>
    </div>
  );
}

function useTeamName(id: string): string | undefined {
  const own = store.state.me?.teams?.find(({ team }) => team === id);
  // Administrators also see the cases of other teams.
  const other = useLoad(() => (own ? undefined : api.get<Team>(`/v1/teams/${id}`)), [id, own === undefined]);
  return own?.name ?? other.value?.name;
}

export function isUnread({ read, state }: FoundCase): boolean {
  return !read && state !== "closed";
}

/** Such as "4 of 6, 1 seen". */
export function progressOf({ progress, expected_slides: expected, slide_count: scans }: FoundCase): string {
  if (!progress) return plural(scans, "slide");
  const slides = progress.seen + progress.unseen;
  if (expected === undefined) return slides === 0 ? "No slides" : `${plural(slides, "slide")}, ${progress.seen} seen`;
  const others = slides > progress.arrived ? ` and ${plural(slides - progress.arrived, "other")}` : "";
  return `${progress.arrived} of ${expected}${others}, ${progress.seen} seen`;
}

export function OpenWorkChips({ found: { progress } }: { found: FoundCase }): Child {
  return progress && (
    <>
      <Chip tone="warn" text={progress.waiting > 0 && `${progress.waiting} in “${NEEDS_A_CASE}”`} />
      <Chip tone="busy" text={progress.open_questions > 0 && plural(progress.open_questions, "open question")} />
    </>
  );
}
