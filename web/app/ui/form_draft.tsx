// Keeps what is typed into a dialog until the user sends or closes it.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Child } from "./controls.tsx";
import { drafts, setDraft } from "./drafts.ts";

const TEXT_FIELDS = "textarea, input:is(:not([type]), [type=text], [type=email], [type=url], [type=number])";

/** Goes into the dialog's form. Parts that replace each other are told apart by `data-draft`. */
export function FormDraft({ title }: { title: string }): Child {
  const note = useRef<HTMLParagraphElement>(null);
  const [isRestored, setRestored] = useState(false);
  useLayoutEffect(() => {
    const form = note.current?.closest("form");
    if (!form) return;
    const names = new Map<HTMLInputElement, string>();
    const keepNewFields = (): void => {
      for (const field of form.querySelectorAll<HTMLInputElement>(TEXT_FIELDS)) {
        if (names.has(field)) continue;
        const part = field.closest("[data-draft]")?.getAttribute("data-draft") ?? "";
        const name = `${location.pathname} ${title} ${part} ${field.name || field.labels?.[0]?.textContent}`;
        const draft = drafts().get(name);
        if (draft !== undefined) {
          field.value = draft;
          field.dispatchEvent(new Event("input"));
          setRestored(true);
        }
        field.addEventListener("input", () => setDraft(name, field.value));
        names.set(field, name);
      }
    };
    keepNewFields();
    const observer = new MutationObserver(keepNewFields);
    observer.observe(form, { childList: true, subtree: true });
    return () => {
      observer.disconnect();
      for (const name of names.values()) setDraft(name, "");
    };
  }, [title]);
  return (
    <p ref={note} class="muted" hidden={!isRestored}>
      The text that you had typed here is restored.
    </p>
  );
}
