// Buttons, links and small displays that all screens share.

import type { ComponentChildren, ComponentProps } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { CommandHelp } from "./command_help.tsx";
import { Icon, type IconName } from "./icons.tsx";

export type Child = ComponentChildren;
type ButtonProps = Omit<ComponentProps<"button">, "icon" | "label">;

export function classes(conditions: Record<string, unknown>): string {
  return Object.keys(conditions).filter((name) => conditions[name]).join(" ");
}

export function Button({ icon, kind = "", children, ...rest }: ButtonProps & { icon?: IconName; kind?: string }): Child {
  return <button type="button" class={`button ${kind}`} {...rest}>{icon && <Icon name={icon} />}{children}</button>;
}

export function IconButton({ icon, label, keys, ...rest }: ButtonProps & { icon: IconName; label: string; keys?: string }): Child {
  return <button type="button" class="tool" title={keys ? `${label} (${keys})` : label} aria-label={label} {...rest}><Icon name={icon} /></button>;
}

export function Tabs<K extends string>(props: { label: string; options: Partial<Record<K, string>>; value: K; choose: (key: K) => void }): Child {
  const tab = (key: K): Child => <button key={key} type="button" aria-pressed={key === props.value} onClick={() => props.choose(key)}>{props.options[key]}</button>;
  return <div class="tabs" role="group" aria-label={props.label}>{(Object.keys(props.options) as K[]).map(tab)}</div>;
}

/** `links` has the titles by path. */
export function NavLinks({ label, links, current, kind = "parts" }: { label: string; links: Record<string, Child>; current: string; kind?: string }): Child {
  const link = ([href, title]: [string, Child]): Child => <a key={href} href={href} aria-current={href === current ? "page" : undefined}>{title}</a>;
  return <nav class={kind} aria-label={label}>{Object.entries(links).map(link)}</nav>;
}

/** Asks for the address again just before use, because tokens expire and the view moves. */
export function FreshLink({ address, ...rest }: { address: () => string | undefined; class?: string; target?: string; download?: string; children: Child }): Child {
  const [, refresh] = useState<unknown>();
  return <a href={address() ?? ""} onPointerDown={refresh} onFocus={refresh} onClick={refresh} {...rest} />;
}

export function Chip({ tone = "", text }: { tone?: string; text: Child }): Child {
  return text ? <span class={`chip ${tone}`}>{text}</span> : null;
}

/** `value` goes from 0 to 1. */
export function ProgressBar({ value }: { value: number | "unknown" | undefined }): Child {
  if (value === undefined) return null;
  return value === "unknown" ? <span class="bar unknown"><span /></span> : <span class="bar"><span style={{ width: `${value * 100}%` }} /></span>;
}

export function Swatch({ colour }: { colour: string }): Child {
  return <span class="patch" style={{ background: colour }} />;
}

/** Leaves out facts that have no value. */
export function Facts({ of, kind = "facts" }: { of: Record<string, Child> | [string, Child][]; kind?: string }): Child {
  return <dl class={kind}>{(Array.isArray(of) ? of : Object.entries(of)).map(([term, value]) => value && <><dt>{term}</dt><dd>{value}</dd></>)}</dl>;
}

export function ErrorText({ text }: { text: string | undefined }): Child {
  return text && <p class="error-text" role="alert">{text}<CommandHelp text={text} /></p>;
}

/** Its children exist, and load, only while it is open. It opens by itself when `opens` becomes true. */
export function Disclosure({ title, kind, opens = false, children }: { title: Child; kind: string; opens?: boolean; children: Child }): Child {
  const [isOpen, setOpen] = useState(opens);
  useLayoutEffect(() => {
    if (opens) setOpen(true);
  }, [opens]);
  return <details class={kind} open={isOpen} onToggle={(event) => setOpen(event.currentTarget.open)}><summary>{title}</summary>{isOpen && children}</details>;
}

export function MessageCard({ icon, title, kind = "", code, children }: { icon: IconName; title: string; kind?: string; code?: string; children: Child }): Child {
  return <div class={`card-large ${kind}`} data-code={code}><div class="emblem"><Icon name={icon} /></div><h1>{title}</h1>{children}</div>;
}
