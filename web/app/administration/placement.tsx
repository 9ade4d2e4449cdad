// The losses that the cluster survives, and what repairs, drains and moves wait for.

import type { PlacementStatus } from "../api/generated.ts";
import { bytes, plural } from "../format.ts";
import { api } from "../services.ts";
import { Pending } from "../ui/actions.tsx";
import { type Child, classes } from "../ui/controls.tsx";
import { useLive } from "../ui/hooks.ts";
import { properties, Section } from "../ui/sections.tsx";
import { Advice } from "./advice.tsx";
import { WATCH_EVERY_MS } from "./layout.tsx";

const WAITS_SHOWN_MAX = 8;

export function Placement(): Child {
  const loaded = useLive(() => api.get<PlacementStatus>("/v1/cluster/placement"), [], WATCH_EVERY_MS);
  if (!loaded.value) return <Section title="Placement"><Pending of={loaded} /></Section>;
  const { summary, repair_room: repairRoom, misplaced, room, disk_total: total, waits, hints } = loaded.value;
  return (
    <Section title="Placement">
      {properties({
        Survives: <Advice text={summary} />,
        "Room to repair": repairRoom,
        Misplaced: plural(misplaced, "file"),
        Room: `${bytes(room)} of ${bytes(total)}`,
      })}
      {waits.filter(({ ends }) => ends !== "soon").slice(0, WAITS_SHOWN_MAX).map(({ text, ends }) => <p class={classes({ bad: ends === "by_administrator" })}><Advice text={text} /></p>)}
      {hints.map((hint) => <p class="muted"><Advice text={hint} /></p>)}
    </Section>
  );
}
