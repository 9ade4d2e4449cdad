// A list as pictures.

import type { Child } from "../ui/controls.tsx";
import { follow } from "../ui/hooks.ts";
import { type Column, cellText } from "./columns.ts";
import { PictureGrid } from "./pictures.tsx";
import type { Rows } from "./rows.ts";
import { nameInList, SlideLink } from "./slide_link.tsx";
import { TickBox, type Ticks } from "./ticks.tsx";

interface Props {
  rows: Rows;
  ticks: Ticks;
  /** Its value stands below each name. */
  sortedBy: Column | undefined;
}

export function Gallery({ rows, ticks, sortedBy }: Props): Child {
  follow(rows);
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
  return <PictureGrid list={rows} item={card} />;
}
