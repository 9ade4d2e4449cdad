// The line below the results of a search: why there are none, or the buttons for their other pages.

import { problemText } from "../api/problem.ts";
import type { Queries } from "../api/search.ts";
import { count } from "../format.ts";
import type { LiveSearch } from "../live/live_search.ts";
import { Button, type Child } from "./controls.tsx";
import { follow } from "./hooks.ts";

export function Pager({ search, empty }: { search: LiveSearch<keyof Queries>; empty: string }): Child {
  follow(search);
  const { page, problem, offset } = search;
  if (!page || (offset === 0 && page.next_cursor === undefined)) {
    const text = page ? page.total === 0 && empty : problem ? problemText(problem) : "Loading …";
    return text && <p class="list-pager" role="status">{text}</p>;
  }
  const button = (label: string, step: 1 | -1, isEnd: boolean): Child => {
    const turn = ({ currentTarget }: { currentTarget: Element }): void => {
      search.turnPage(step);
      currentTarget.parentElement?.previousElementSibling?.scrollIntoView();
    };
    return <Button aria-label={`${label} page`} aria-disabled={isEnd} onClick={isEnd ? undefined : turn}>{label}</Button>;
  };
  return (
    <div class="list-pager">
      {button("Previous", -1, offset === 0)}
      <p aria-live="polite">{`${count(offset + 1)}–${count(offset + page.items.length)} of ${count(page.total)}`}</p>
      {button("Next", 1, page.next_cursor === undefined)}
    </div>
  );
}
