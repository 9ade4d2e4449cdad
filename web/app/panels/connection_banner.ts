// Says when the server in the address bar has stopped responding, and how to go on.

import type { Api } from "../api/api.ts";
import { h, renderIfChanged, setVisible } from "../dom.ts";
import type { State, Store } from "../live/store.ts";

/** The address of the current view on a coordinator that responds. */
export function workingLink(api: Api, store: Store<State>): string {
  return store.state.originDown ? api.server + location.pathname + location.search + location.hash : location.href;
}

export function createConnectionBanner(api: Api, store: Store<State>): HTMLElement {
  const element = h("p", { class: "connection-banner", role: "alert" });
  const link = h("a", {}, "Open this view on another server");
  const updateLink = (): void => void (link.href = workingLink(api, store));
  // The position in the address changes without an event.
  for (const event of ["focus", "pointerdown", "click"]) link.addEventListener(event, updateLink);
  store.watch(["offline", "originDown", "slide"], ({ offline, originDown, slide }) => {
    const unreachable = offline !== undefined && [0, 502, 504].includes(offline.status);
    setVisible(element, unreachable || originDown);
    updateLink();
    renderIfChanged(element, [unreachable, originDown, slide !== undefined], () => {
      const cause = `The server at ${location.host} is not responding. `;
      if (unreachable) {
        const remedy = "Do not reload: the page reconnects automatically. If this lasts, ask for a link to another server.";
        return [cause, slide && "You can keep viewing this slide. ", remedy];
      }
      const remedy = "You can go on working, but links to this address and reloading will fail. ";
      return originDown ? [cause, remedy, link, " (you may have to log in there)."] : [];
    });
  });
  return element;
}
