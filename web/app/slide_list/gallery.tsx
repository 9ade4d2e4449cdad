// A list as pictures.

import { useRef } from "preact/hooks";
import type { Child } from "../ui/controls.tsx";
import { follow } from "../ui/hooks.ts";
import { type Column, cellText } from "./columns.ts";
import type { Rows } from "./rows.ts";
import { useDrawnPart, useRememberedPlace, useViewport } from "./scrolling.ts";
import { nameInList, SlideLink } from "./slide_link.tsx";
import { TickBox, type Ticks } from "./ticks.tsx";

/** In pixels, with the gap around a picture. */
const CARD_WIDTH_MIN = 160;
const CARD_HEIGHT = 176;

interface Props {
  rows: Rows;
  ticks: Ticks;
  /** Its value stands below each name. */
  sortedBy: Column | undefined;
}

export function Gallery({ rows, ticks, sortedBy }: Props): Child {
  follow(rows);
  const scroller = useRef<HTMLDivElement>(null);
  const viewport = useViewport(scroller);
  const perLine = Math.max(2, Math.floor(viewport.width / CARD_WIDTH_MIN));
  const { indexes, above, below } = useDrawnPart(rows, viewport, CARD_HEIGHT, perLine);
  useRememberedPlace(scroller, rows.total > 0 && viewport.width > 0);
  const card = (index: number): Child => {
    const row = rows.at(index);
    if (!row) return <li key={index} />;
    const name = nameInList(row, index, rows.query);
    const value = sortedBy && cellText(row, sortedBy);
    return (
      <li key={row.material.id} data-ticked={ticks.has(row) || undefined}>
        <SlideLink row={row} name={name} selection={rows.query} detail={value && `${sortedBy.title}: ${value}`} />
        <TickBox ticks={ticks} row={row} index={index} name={name} />
      </li>
    );
  };
  const style = {
    gridTemplateColumns: `repeat(${perLine}, minmax(0, 1fr))`,
    gridAutoRows: `${CARD_HEIGHT}px`,
    paddingBlock: `${above}px ${below}px`,
  };
  return (
    <div ref={scroller} class="list-scroller">
      <ul class="gallery" aria-label="Files" style={style}>
        {indexes.map(card)}
      </ul>
    </div>
  );
}
