// Free space with its trend, and the last day's tiles, uploads and runs.

import type { Trends } from "../api/generated.ts";
import { age, bytes, count, dotted, localDate, localTime, plural } from "../format.ts";
import { api } from "../services.ts";
import { Pending } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { useLive } from "../ui/hooks.ts";

const EVERY_MS = 10_000;
const ACTIVITIES = { tiles: "tile", uploads: "upload", runs: "run" } as const;

export function TrendCharts(): Child {
  const loaded = useLive(() => api.get<Trends>("/v1/cluster/trends"), [], EVERY_MS);
  if (!loaded.value) return <Pending of={loaded} />;
  const { activity, room, full_at: full } = loaded.value;
  const [first, last] = [room[0], room.at(-1)];
  const change = (last?.bytes ?? 0) - (first?.bytes ?? 0);
  const trend = first && first !== last && `${bytes(Math.abs(change))} ${change > 0 ? "more" : "less"} than ${age(first.at, Date.now())}`;
  const forecast = full ? `Runs out on ${localDate(Date.parse(full))} at this rate` : "No end in sight so far";
  const chart = (key: keyof typeof ACTIVITIES): Child => {
    const bars = activity.map((hour) => ({ at: hour.at, value: hour[key] }));
    return <BarChart title={plural(bars.reduce((sum, { value }) => sum + value, 0), ACTIVITIES[key])} note="In the last 24 hours" bars={bars} format={count} />;
  };
  return (
    <div class="charts">
      <BarChart title={last ? `${bytes(last.bytes)} free` : "Free space is unknown"} note={dotted(forecast, trend)} bars={room.map(({ at, bytes }) => ({ at, value: bytes }))} format={bytes} />
      {(["tiles", "uploads", "runs"] as const).map(chart)}
    </div>
  );
}

function BarChart({ title, note, bars, format }: { title: string; note: string; bars: { at: string; value: number }[]; format: (value: number) => string }): Child {
  const top = Math.max(0, ...bars.map(({ value }) => value));
  return (
    <figure>
      <figcaption><strong>{title}</strong><p class="muted">{note}</p></figcaption>
      <div role="img" aria-label={`The highest bar is ${format(top)}`}>
        {bars.map(({ at, value }) => <span title={`${localTime(at)}: ${format(value)}`} style={{ height: `${(100 * value) / (top || 1)}%` }} />)}
      </div>
    </figure>
  );
}
