// The sign on a view that is not sharp.

import { useLayoutEffect, useState } from "preact/hooks";
import type { Child } from "../ui/controls.tsx";
import { Icon } from "../ui/icons.tsx";
import type { Pane } from "./panes/pane.tsx";

/** Tiles mostly arrive sooner, and the sign would flicker at every move. */
const LOADING_SHOWN_AFTER_MS = 400;

export function ViewSign({ pane }: { pane: Pane }): Child {
  const warning = pane.warning.value;
  const [isSlow, setSlow] = useState(false);
  useLayoutEffect(() => {
    setSlow(false);
    if (!warning) return undefined;
    const timer = setTimeout(() => setSlow(true), LOADING_SHOWN_AFTER_MS);
    return () => clearTimeout(timer);
  }, [warning]);
  const { name, gaps } = pane.viewer.state;
  if (!warning || (name === "loading" && !isSlow)) return null;
  if (name === "loading")
    return (
      <p class="view-sign glass" role="status">
        {warning}
      </p>
    );
  const remedy = gaps.every(({ isDamaged }) => isDamaged)
    ? "If this lasts, have the slide scanned again."
    : "Retrying.";
  return (
    <p class="view-sign incomplete glass" role="alert">
      <Icon name="warning" />
      {warning}. {remedy}
    </p>
  );
}
