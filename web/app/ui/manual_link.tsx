// A link to the manual that the coordinator serves.

import type { ComponentChildren } from "preact";
import { withBase } from "../base_path.ts";

const MANUAL = "/docs/manual/reference/";

/** `page` is a path from `docs/reference/`, with or without an anchor. A new tab keeps the problem in sight. */
export function ManualLink({ page, children }: { page: string; children: ComponentChildren }): ComponentChildren {
  return (
    <a href={MANUAL + page} target="_blank" rel="noopener">
      {children}
    </a>
  );
}

export function openManual(page: string): void {
  window.open(withBase(MANUAL + page), "_blank", "noopener");
}
