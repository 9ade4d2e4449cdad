// The path below which the server is published, such as `/slides`. The rest of the page writes its paths without it.

import { options } from "preact";

/** The server writes it into the page. Empty at the root of a host. */
export const BASE_PATH = (globalThis.document?.documentElement?.dataset.base ?? "").replace(/^\.|\/$/g, "");

/** Turns one of the page's paths into one for the browser. */
export function withBase(path: string): string {
  return BASE_PATH + path;
}

/** The reverse of `withBase`. The server also answers without the base path, so the address may lack it. */
export function pagePath({ pathname }: { pathname: string } = location): string {
  if (BASE_PATH === "" || !`${pathname}/`.startsWith(`${BASE_PATH}/`)) return pathname;
  return pathname.slice(BASE_PATH.length) || "/";
}

/** The base URL of the server that has sent the page. */
export function ownServer(): string {
  return location.origin + BASE_PATH;
}

/** Puts the base path before each link that is rendered with a path, so that it also works in a new tab. */
function keepLinksBelowBase(): void {
  const next = options.vnode;
  options.vnode = (vnode) => {
    const props = vnode.props as { href?: unknown };
    if (vnode.type === "a" && typeof props.href === "string" && props.href.startsWith("/")) {
      props.href = withBase(props.href);
    }
    next?.(vnode);
  };
}

// On import, which is before anything is rendered.
if (BASE_PATH !== "") keepLinksBelowBase();
