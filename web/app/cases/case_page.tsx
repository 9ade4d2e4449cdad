// One case with its slides, other files and notes.

import { problemText } from "../api/problem.ts";
import { NEEDS_A_CASE } from "../api/search.ts";
import { FileCards } from "./file_cards.tsx";
import { SHARE_ACTION, shareFiles } from "../files/share_dialog.ts";
import { api, openCase, searches, store } from "../services.ts";
import type { Actions } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { follow, useSearch } from "../ui/hooks.ts";
import { namesHidden } from "../ui/privacy.ts";
import { chooseUploads, dropTarget } from "../upload/file_selection.tsx";
import { deleteCase, describeCase, editCase, expectSlides, markRead, mayDelete, mayEdit } from "./case_actions.tsx";
import { CaseHeader } from "./case_header.tsx";
import { createConsultation } from "./consultation.tsx";
import { FileWaiting } from "../intake/rule_section.tsx";
import { CaseNotes } from "./notes.tsx";

const FILES_PER_PAGE = 48;
const MISSING = "This case does not exist any more, or you are not in its team. Ask the person who sent the link.";

const others = searches.create("materials");

export function CasePage(): Child {
  follow(openCase.summary);
  const { found, summary: { page, problem } } = openCase;
  useSearch(others, found && { case: found.case.id, kind: "other", sort: "name", limit: FILES_PER_PAGE });
  if (!found) return <div class="library-page"><h1>Case</h1><p role="status">{page || problem?.status === 400 ? MISSING : problem ? problemText(problem) : "Loading …"}</p></div>;
  const { id, name } = found.case;
  // Their dialogs show names.
  const me = namesHidden.value ? undefined : store.state.me;
  const actions: Actions = [
    [found.read ? "Mark as unread" : "Mark as read", () => markRead(id, !found.read)],
    me && name !== NEEDS_A_CASE && ["Consultation link", () => createConsultation(found.case)],
    name !== NEEDS_A_CASE && ["Expected slides", () => expectSlides(found)],
    ["Add files", () => chooseUploads(id)],
    mayEdit(me, found.case) && [SHARE_ACTION, () => shareFiles(api, { case: id }, name)],
    mayEdit(me, found.case) && ["Edit", () => editCase(found.case)],
    me && found.may_describe && !mayEdit(me, found.case) && ["Describe", () => describeCase(found.case)],
    mayDelete(me, found.case) && ["Delete case", () => deleteCase(found)],
  ];
  return (
    <div class="library-page" {...dropTarget(found.case)}>
      <CaseHeader found={found} Heading="h1" actions={actions} />
      {me && name === NEEDS_A_CASE && <FileWaiting team={found.case.team} />}
      <FileCards search={openCase.slides} layout="grid" withinCase empty="No slides yet. Drop files here to add them." />
      {others.materials.length > 0 && <div><h2>Other files</h2><FileCards search={others} layout="grid" withinCase empty="" /></div>}
      <div><h2>Notes</h2><CaseNotes of={found.case} /></div>
    </div>
  );
}
