// Form controls, with labels, hints and errors.

import { cloneElement, type VNode } from "preact";
import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import { type Child, ErrorText } from "./controls.tsx";
import { Icon } from "./icons.tsx";

const TYPING_PAUSE_MS = 100;
/** The server's limit. */
const SEARCH_LEN_MAX = 255;

let lastId = 0;

/** Unlike `useId`, it is unique across dialogs, each of which is a tree of its own. */
export function useFieldId(): string {
  return useMemo(() => `field-${(lastId += 1)}`, []);
}

/** Its one child is the control. */
export function Labelled({ title, hint, error, children }: { title: string; hint?: string | undefined; error?: string | undefined; children: VNode<{ type?: string }> }): Child {
  const id = useFieldId();
  const control = cloneElement(children, { id, "aria-describedby": hint || error ? `${id}-note` : undefined, "aria-invalid": error ? true : undefined });
  const label = <label for={id}>{title}</label>;
  return (
    <div class="field">
      {children.props.type === "checkbox" ? <div class="checkbox-field">{control}{label}</div> : <>{label}{control}</>}
      {(hint || error) && <div id={`${id}-note`}>{hint && <p class="muted">{hint}</p>}<ErrorText text={error} /></div>}
    </div>
  );
}

export type SelectProps<K extends string> = { options: Partial<Record<K, string>>; value: K; choose: (key: K) => unknown; "aria-label"?: string; class?: string; name?: string };

export function Select<K extends string>({ options, choose, ...rest }: SelectProps<K>): Child {
  const items = (Object.keys(options) as K[]).map((key) => <option key={key} value={key}>{options[key]}</option>);
  return <select onChange={(event) => choose(event.currentTarget.value as K)} {...rest}>{items}</select>;
}

type SearchProps = { value: string; find: (words: string) => void; placeholder?: string; "aria-label"?: string; list?: string };

/** Reports its text when the typing pauses. */
export function SearchInput({ value, find, ...rest }: SearchProps): Child {
  const [typed, setTyped] = useState<string>();
  useLayoutEffect(() => {
    const timer = typed === undefined ? undefined : setTimeout(() => (find(typed), setTyped(undefined)), TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  return <input type="search" maxLength={SEARCH_LEN_MAX} autocomplete="off" value={typed ?? value} onInput={(event) => setTyped(event.currentTarget.value)} {...rest} />;
}

export function SearchBox(props: SearchProps): Child {
  return <label class="search"><Icon name="search" /><SearchInput aria-label={props.placeholder ?? ""} {...props} /></label>;
}

export function Checkbox({ label, set, ...rest }: { label: string; checked: boolean; disabled?: boolean; set: (checked: boolean) => void }): Child {
  return <label class="checkbox-field"><input type="checkbox" onChange={(event) => set(event.currentTarget.checked)} {...rest} />{label}</label>;
}

/** A slider with a field for the exact number. */
export function Slider({ label, value, set, step = 1, ...range }: { label: string; value: number; min: number; max: number; step?: number; set: (value: number) => void }): Child {
  const [typed, setTyped] = useState<string>();
  const take = ({ currentTarget: { valueAsNumber: number } }: { currentTarget: HTMLInputElement }): void => {
    setTyped(undefined);
    if (!Number.isNaN(number)) set(Math.min(range.max, Math.max(range.min, number)));
  };
  return (
    <div class="slider">
      <span>{label}</span>
      <input type="number" {...range} step="any" aria-label={label} value={typed ?? value} onInput={(event) => setTyped(event.currentTarget.value)} onChange={take} />
      <input type="range" {...range} step={step} aria-label={label} value={value} onInput={take} />
    </div>
  );
}

/** The entries of a form's named controls. Only passwords keep their spaces. */
export function entriesOf(form: HTMLFormElement): Record<string, string> {
  return Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, /password$/i.test(name) ? String(value) : String(value).trim()]));
}
