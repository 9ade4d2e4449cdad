// The folder or bucket whose files a space serves where they are.

import type { AttachSource, ScannedFiles, Source, SourceScan } from "../api/generated.ts";
import { bytes, count, localTime, plural } from "../format.ts";
import { isAdministrator } from "../live/identity.ts";
import { api } from "../services.ts";
import type { Actions } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { confirm, openForm } from "../ui/dialog.tsx";
import { text } from "../ui/dialog_fields.tsx";
import { useLive } from "../ui/hooks.ts";
import { properties, Section } from "./layout.tsx";

const EVERY_MS = 2_000;
const CHANGES = ["new", "moved", "changed", "missing", "returned"] as const;

/** Only administrators get one. */
export function useSource(space: string): Source | undefined {
  const mayAsk = isAdministrator();
  const all = useLive(() => (mayAsk ? api.get<Source[]>("/v1/sources") : undefined), [mayAsk], EVERY_MS);
  return all.last?.find((source) => source.space === space);
}

function stateOf({ is_detached: isDetached, problem, readers, last_scan: scan, totals }: Source): string {
  if (isDetached) return "detached";
  if (problem) return `cannot be read: ${problem}`;
  if (readers.length === 0) return "waiting for a node";
  if (!scan) return `listing, ${plural(totals.files, "file")} so far`;
  const verified = `${count(totals.files - totals.unverified)} of ${plural(totals.files, "file")} verified`;
  const others = (["waiting", "unreadable"] as const).filter((kind) => scan[kind].count > 0);
  return [verified, ...others.map((kind) => `${count(scan[kind].count)} ${kind}`)].join(", ");
}

export function SourceLine({ source }: { source: Source }): Child {
  return <p class="muted">{`Source ${source.location}: ${stateOf(source)}`}</p>;
}

function summary(scan: SourceScan | undefined): string | undefined {
  if (!scan?.ended_at) return undefined;
  return `${localTime(scan.ended_at)}: ${scan.failure ? "failed" : CHANGES.map((kind) => `${count(scan[kind].count)} ${kind}`).join(", ")}`;
}

function named(files: ScannedFiles | undefined): string | undefined {
  return files?.count ? `${count(files.count)} (${files.examples.join("; ")})` : undefined;
}

export function SpaceSource({ space }: { space: string }): Child {
  const source = useSource(space);
  const path = `/v1/sources/${encodeURIComponent(space)}`;
  const isAttached = source?.is_detached === false;
  const attach = (): Promise<unknown> =>
    openForm({
      title: `Source of ${space}`,
      text: ["Everybody who can read the space can read these files. Nothing is copied, and nothing is written there."],
      fields: {
        location: text("Folder or bucket", {
          value: source?.location,
          hint: "Such as /mnt/slides/2026 or s3://slides/2026, within a root in the servers' configuration",
        }),
      },
      action: "Attach",
      send: ({ location }) => api.put(path, { location } satisfies AttachSource),
    });
  const detach = (): Promise<void> =>
    confirm("Detach the source?", "Files without copies are offline until it is attached again.", "Detach", () =>
      api.post(`${path}/detach`),
    );
  const actions: Actions = [
    isAttached && ["Scan now", () => api.post(`${path}/scans`, {})],
    [isAttached ? "Change location" : "Attach a source", attach],
    isAttached && ["Detach", detach],
  ];
  return (
    <Section title="Source" buttons={actions}>
      {source ? facts(source) : <p class="muted">A space can serve the files of a folder or bucket where they are.</p>}
    </Section>
  );
}

function facts(source: Source): Child {
  const { totals, last_scan: scan } = source;
  return properties({
    Location: source.location,
    State: stateOf(source),
    Size: bytes(totals.bytes),
    "Files without another copy": count(totals.only_in_source),
    Offline: count(totals.offline),
    "Last scan": summary(scan),
    "Last changes": summary(source.last_changes),
    "Still being written": named(scan?.waiting),
    Unreadable: named(scan?.unreadable),
    "Not grouped into slides": named(scan?.ungrouped),
    "Left out": named(scan?.left_out),
  });
}
