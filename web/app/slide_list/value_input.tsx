// A field for one value of one file. It saves with Enter, and when it is left.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { problemText } from "../api/problem.ts";
import type { Child } from "../ui/controls.tsx";
import { notices } from "../ui/notices.tsx";
import { isCharacter } from "../ui/typing.ts";
import { ChangedMeanwhile } from "./typed_values.ts";

interface Props {
  label: string;
  stored: string;
  save: (value: string) => Promise<void>;
  /** Called with Enter. `saved` tells whether the value has arrived. */
  onEnter: (by: 1 | -1, saved: Promise<boolean>) => void;
  /** Called when a character is typed while it is read-only. */
  onLostKey?: () => void;
  id: string;
  size?: number;
  readOnly?: boolean;
}

/** Give it the file's id as a key, so that typed text never passes to another file. */
export function ValueInput({ label, stored, save, onEnter, onLostKey, ...rest }: Props): Child {
  const [typed, setTyped] = useState<string>();
  const [hasFailed, setFailed] = useState(false);
  const input = useRef<HTMLInputElement>(null);
  const unsent = useRef<string | undefined>(undefined);
  // Two quick corrections must arrive in their order.
  const sending = useRef(Promise.resolve(true));
  const type = (text: string | undefined): void => {
    unsent.current = text;
    setTyped(text);
  };
  const send = async (value: string): Promise<boolean> => {
    try {
      await save(value.trim());
      setFailed(false);
      setTyped((now) => (now === value ? undefined : now));
      return true;
    } catch (thrown) {
      if (thrown instanceof ChangedMeanwhile) {
        type(undefined);
        notices.show(`${label} is not saved. ${thrown.message}`, "warn", "value");
      } else {
        unsent.current ??= value;
        setFailed(true);
        notices.show(`${label} is not saved. ${problemText(thrown)}`, "warn", "value");
      }
      // The next score must not be appended to this one.
      requestAnimationFrame(() => document.activeElement === input.current && input.current?.select());
      return false;
    }
  };
  const commit = (): Promise<boolean> => {
    const value = unsent.current;
    unsent.current = undefined;
    if (value === undefined) return sending.current.then(() => unsent.current === undefined);
    sending.current = sending.current.then(() => send(value));
    return sending.current;
  };
  // A field that scrolls out of the list gets no blur.
  const latestCommit = useRef(commit);
  latestCommit.current = commit;
  useLayoutEffect(() => () => void latestCommit.current(), []);
  useLayoutEffect(() => {
    if (typed === undefined) return undefined;
    // The browser's question gives the value time to arrive.
    const saveAndAsk = (event: Event): void => {
      void latestCommit.current();
      event.preventDefault();
    };
    window.addEventListener("beforeunload", saveAndAsk);
    return () => window.removeEventListener("beforeunload", saveAndAsk);
  }, [typed === undefined]);
  const onKeyDown = (event: KeyboardEvent): void => {
    if (rest.readOnly && isCharacter(event)) onLostKey?.();
    if (event.isComposing || rest.readOnly) return;
    if (event.key === "Enter") onEnter(event.shiftKey ? -1 : 1, commit());
    if (event.key !== "Escape") return;
    type(undefined);
    setFailed(false);
  };
  return (
    <input
      ref={input}
      class="value-input"
      autocomplete="off"
      spellcheck={false}
      aria-label={label}
      aria-invalid={hasFailed}
      data-unsaved={typed !== undefined || undefined}
      value={typed ?? stored}
      onFocus={({ currentTarget }) => currentTarget.select()}
      onInput={({ currentTarget }) => type(currentTarget.value)}
      onKeyDown={onKeyDown}
      onBlur={commit}
      {...rest}
    />
  );
}
