// DOM helpers.

export type Child = Node | string | false | null | undefined;
type Listener = (event: never) => void;
type Props = Record<string, string | number | boolean | undefined | Listener>;

/** An element with attributes (`class`, `aria-label`, …), listeners (`onclick`, …) and children. */
export function h<K extends keyof HTMLElementTagNameMap>(
  tag: K,
  props: Props = {},
  ...children: Child[]
): HTMLElementTagNameMap[K] {
  const element = document.createElement(tag);
  for (const [key, value] of Object.entries(props)) {
    if (value === undefined || value === false) continue;
    if (typeof value === "function") element.addEventListener(key.slice(2), value as unknown as EventListener);
    else element.setAttribute(key, value === true ? "" : String(value));
  }
  element.append(...children.filter((child): child is Node | string => child !== false && child != null));
  return element;
}

/** Skips unchanged text, to avoid disturbing screen readers and selections. */
export function setText(element: Element, text: string): void {
  if (element.textContent !== text) element.textContent = text;
}

const renderedData = new WeakMap<Element, string>();

/** Rebuilds the children only if `data` has changed, which preserves focus and selections. */
export function renderIfChanged(element: Element, data: unknown, build: () => Child[]): void {
  const key = JSON.stringify(data);
  if (renderedData.get(element) === key) return;
  renderedData.set(element, key);
  element.replaceChildren(...build().filter((child): child is Node | string => child !== false && child != null));
}

export function setVisible(element: HTMLElement, visible: boolean): void {
  if (element.hidden === visible) element.hidden = !visible;
}

/** Marks the link to the page that is shown. */
export function setCurrent(link: Element, current: boolean): void {
  link.ariaCurrent = current ? "page" : null;
}

/** A list whose rows keep their elements while the data behind them changes. */
export class KeyedList<T, R extends { element: HTMLElement; update(item: T): void }> {
  private rows = new Map<string, R>();

  constructor(
    private readonly parent: HTMLElement,
    private readonly key: (item: T) => string,
    private readonly create: (item: T) => R,
  ) {}

  show(items: readonly T[]): void {
    const rows = new Map<string, R>();
    let cursor: Element | null = this.parent.firstElementChild;
    for (const item of items) {
      const key = this.key(item);
      const row = this.rows.get(key) ?? this.create(item);
      row.update(item);
      rows.set(key, row);
      if (row.element === cursor) cursor = cursor.nextElementSibling;
      else this.parent.insertBefore(row.element, cursor);
    }
    for (const [key, row] of this.rows) {
      if (!rows.has(key)) row.element.remove();
    }
    this.rows = rows;
  }
}
