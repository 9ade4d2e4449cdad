// Keeps what is typed into a dialog until the user sends or closes it.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Child } from "./controls.tsx";
import { drafts, setDraft } from "./drafts.ts";

const TEXT_FIELDS = "textarea, input:is(:not([type]), [type=text], [type=email], [type=url])";

/** Goes into the dialog's form. */
export function FormDraft({ title }: { title: string }): Child {
  const note = useRef<HTMLParagraphElement>(null);
  const [isRestored, setRestored] = useState(false);
  useLayoutEffect(() => {
    const fields = note.current?.closest("form")?.querySelectorAll<HTMLInputElement>(TEXT_FIELDS) ?? [];
    const names: string[] = [];
    for (const field of fields) {
      const name = `${location.pathname} ${title} ${field.labels?.[0]?.textContent}`;
      const draft = drafts().get(name);
      if (draft !== undefined) {
        field.value = draft;
        field.dispatchEvent(new Event("input"));
        setRestored(true);
      }
      field.addEventListener("input", () => setDraft(name, field.value));
      names.push(name);
    }
    return () => {
      for (const name of names) setDraft(name, "");
    };
  }, [title]);
  return (
    <p ref={note} class="muted" hidden={!isRestored}>
      The text that you had typed here is restored.
    </p>
  );
}
