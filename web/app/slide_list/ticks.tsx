// The ticked files of a list.

import { signal } from "@preact/signals";
import type { SelectionRow } from "../api/generated.ts";
import type { Child } from "../ui/controls.tsx";
import type { Rows } from "./rows.ts";

export class Ticks {
  readonly #ticked = signal(new Map<string, SelectionRow>());
  readonly #rows: Rows;
  #last: number | undefined;

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  get all(): SelectionRow[] {
    return [...this.#ticked.value.values()];
  }

  has(row: SelectionRow): boolean {
    return this.#ticked.value.has(row.material.id);
  }

  /** `isRange` also takes the rows back to the one that was ticked last. */
  set(index: number, isTicked: boolean, isRange: boolean): void {
    const other = isRange ? (this.#last ?? index) : index;
    const ticked = new Map(this.#ticked.value);
    for (let at = Math.min(index, other); at <= Math.max(index, other); at += 1) {
      const row = this.#rows.at(at);
      if (!row) continue;
      if (isTicked) ticked.set(row.material.id, row);
      else ticked.delete(row.material.id);
    }
    this.#last = index;
    this.#ticked.value = ticked;
  }

  clear(): void {
    this.#ticked.value = new Map();
  }
}

interface Props {
  ticks: Ticks;
  row: SelectionRow;
  index: number;
  name: string;
}

export function TickBox({ ticks, row, index, name }: Props): Child {
  return (
    <label class="tick-box">
      <input
        type="checkbox"
        aria-label={`Select ${name}`}
        checked={ticks.has(row)}
        onClick={(event) => ticks.set(index, event.currentTarget.checked, event.shiftKey)}
      />
    </label>
  );
}
