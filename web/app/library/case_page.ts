// One case with all its slides and other files.

import { problemText } from "../api/problem.ts";
import { h, setText, setVisible } from "../dom.ts";
import { SHARE_ACTION, shareFiles } from "../forms/share_dialog.ts";
import { actionButton } from "../tables/action.ts";
import { deleteCase, editCase, mayDelete, mayEdit } from "./case_actions.ts";
import { CaseHeader, setDropTarget } from "./case_header.ts";
import type { LibraryDeps } from "./deps.ts";
import { createResults } from "./file_cards.ts";

const FILES_PER_PAGE = 48;
const MISSING = "This case does not exist any more, or you are not in its team. Ask the person who sent the link.";

export function createCasePage(deps: LibraryDeps): HTMLElement {
  const { store, openCase } = deps;
  const files = deps.searches.create("materials");
  const edit = actionButton(["Edit", () => openCase.found && editCase(deps, openCase.found.case)]);
  const share = actionButton([SHARE_ACTION, () => openCase.found && shareFiles(deps.api, { case: openCase.found.case.id }, openCase.found.case.name)]);
  const remove = actionButton(["Delete case", () => openCase.found && deleteCase(deps, openCase.found)]);
  const header = new CaseHeader(deps, "h1", actionButton(["Add files", () => deps.choose(openCase.id)]), share, edit, remove);
  const options = { layout: "grid", withinCase: true } as const;
  const slides = createResults(deps, openCase.slides, options, () => "No slides yet. Drop files here to add them.");
  const others = h("div", {}, h("h2", {}, "Other files"), createResults(deps, files, options, () => ""));
  const note = h("p", { role: "status" });
  const placeholder = h("div", {}, h("h1", {}, "Case"), note);
  const element = h("div", { class: "library-page" }, placeholder, header.element, slides, others);
  const show = (): void => {
    const { route, me } = store.state;
    const { page, problem } = openCase.summary;
    const found = route.case === undefined ? undefined : openCase.found;
    setVisible(element, route.case !== undefined && me !== undefined);
    setVisible(placeholder, !found);
    setVisible(slides, found !== undefined);
    setText(note, page || problem?.status === 400 ? MISSING : problem ? problemText(problem) : "Loading …");
    setDropTarget(element, found);
    header.update(found);
    files.set(found && { case: found.case.id, kind: "other", sort: "name", limit: FILES_PER_PAGE });
    if (!found) return;
    for (const button of [share, edit]) setVisible(button, mayEdit(me, found.case));
    setVisible(remove, mayDelete(me, found.case));
  };
  files.watch(() => setVisible(others, files.materials.length > 0));
  openCase.summary.watch(show);
  store.watch(["route", "me"], show);
  return element;
}
