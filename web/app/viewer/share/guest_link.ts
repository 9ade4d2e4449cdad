// A link that shows the open slide to someone without an account, for a limited time.

import type { CreateToken, MadeToken } from "../../api/generated.ts";
import { Problem } from "../../api/problem.ts";
import { RESULTS_PARAMETER, token } from "../../api/credential_storage.ts";
import { h, setText, setVisible } from "../../dom.ts";
import { duration } from "../../format.ts";
import { SELECTION_KEYS } from "../../pixels/plane_selection.ts";
import type { ViewerDeps } from "../deps.ts";
import { readAddress } from "../url_fragment.ts";
import { controlRow, labelled, textButton } from "../panel_widgets.ts";
import { formatPosition } from "../position_encoding.ts";

/** The first is the longest that coordinators allow. */
const LIFETIMES_S = [900, 300, 60];

export function createGuestLink(deps: ViewerDeps): HTMLElement {
  const { api, layout, notices, overlays } = deps;
  const { viewer } = layout;
  const lifetime = h("select", {}, ...LIFETIMES_S.map((value) => h("option", { value }, duration(value))));
  const links = h("div", { class: "control-group" });
  const create = async (): Promise<void> => {
    const { slide, position } = viewer;
    if (!slide || !position) return;
    const body: CreateToken = { expires_in_s: Number(lifetime.value) };
    const createToken = (material: string): Promise<MadeToken> => api.post(`/v1/materials/${material}/guest-links`, body);
    const sources = overlays.shown;
    const fragment = new URLSearchParams(formatPosition(position).slice(1));
    for (const key of ["annotation", "overlay", "image", ...SELECTION_KEYS]) for (const value of readAddress(key)) fragment.append(key, value);
    // A token covers one file, so each overlay needs its own.
    const tokens = await Promise.all([createToken(slide.id), ...sources.map(({ material }) => createToken(material))]);
    if (viewer.slide !== slide) return;
    const [forSlide, ...forOverlays] = tokens;
    const results = sources.map((source, index) => ({ ...source, token: forOverlays[index]?.token }));
    if (results.length > 0) fragment.append(RESULTS_PARAMETER, JSON.stringify(results));
    const server = deps.store.state.originDown ? api.server : location.origin;
    links.prepend(linkRow(`${server}/view/${slide.id}?token=${encodeURIComponent(forSlide.token)}#${fragment}`, tokens, deps));
    links.querySelector("input")?.focus();
  };
  const report = (thrown: unknown): void => {
    // A user is told the reason, such as a policy. A guest can only ask.
    if (thrown instanceof Problem && thrown.status === 403 && deps.store.state.me === undefined) notices.show("You may not share this slide. Ask the person who shared it with you.", "warn");
    else notices.showError(thrown);
  };
  const note = h("p", { class: "muted" });
  const button = textButton("Create a guest link", () => void create().catch(report));
  const form = h("div", { class: "control-group" }, labelled("Valid for", lifetime), button, links);
  viewer.onSlide(() => {
    links.replaceChildren();
    setVisible(form, token() !== undefined);
    const scope = "Anyone with a guest link can see this slide with its name, label, annotations and the results that are shown now, and download their files.";
    setText(note, form.hidden ? "This slide needs no login, so the link above works for everyone who can reach this page." : scope);
  });
  return h("div", { class: "control-group" }, h("h3", {}, "For someone without an account"), note, form);
}

function linkRow(address: string, tokens: [MadeToken, ...MadeToken[]], { api, notices }: ViewerDeps): HTMLElement {
  const field: HTMLInputElement = h("input", { readonly: true, value: address, onfocus: () => field.select() });
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(address);
      notices.show("Link copied.");
    } catch {
      field.focus();
      notices.show("The browser did not allow copying. Copy the selected link yourself.");
    }
  };
  const end = async (): Promise<void> => {
    await Promise.all(tokens.map((made) => api.post("/v1/tokens/revoke", { token: made.token })));
    row.remove();
    notices.show("The guest link no longer works.");
  };
  const until = new Date(tokens[0].expires_at).toLocaleTimeString(undefined, { timeStyle: "short" });
  const actions = controlRow(textButton("Copy", () => void copy()), textButton("End now", () => void end().catch((thrown) => notices.showError(thrown))));
  const row = h("div", { class: "control-group" }, labelled(`Guest link, until ${until}`, field), actions);
  return row;
}
