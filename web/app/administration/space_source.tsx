// The folder or bucket whose files a space serves where they are.

import type { AttachSource, Source, SourceScan } from "../api/generated.ts";
import { bytes, count, localTime, plural } from "../format.ts";
import { isAdministrator } from "../live/identity.ts";
import { api } from "../services.ts";
import type { Actions } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { confirm, openForm } from "../ui/dialog.tsx";
import { checkbox, text } from "../ui/dialog_fields.tsx";
import { useLive } from "../ui/hooks.ts";
import { properties, Section } from "../ui/sections.tsx";
import { itemPath } from "./layout.tsx";
import { SourceFindings } from "./source_findings.tsx";

const EVERY_MS = 2_000;
const CHANGES = ["new", "moved", "changed", "missing", "returned"] as const;

function useSources(): Source[] {
  const mayAsk = isAdministrator();
  return useLive(() => (mayAsk ? api.get<Source[]>("/v1/sources") : undefined), [mayAsk], EVERY_MS).last ?? [];
}

/** Only administrators get one. */
export function useSource(space: string): Source | undefined {
  return useSources().find((source) => source.space === space);
}

function stateOf({ is_detached: isDetached, problem, readers, last_scan: scan, totals }: Source): string {
  if (isDetached) return "detached";
  if (problem) return `cannot be read: ${problem}`;
  if (readers.length === 0) return "waiting for a node";
  if (!scan) return `listing, ${plural(totals.files, "file")} so far`;
  return `${count(totals.files - totals.unverified)} of ${plural(totals.files, "file")} verified`;
}

/** Hidden and excluded files are in the list too, but need nobody's attention. */
function findingsOf({ questions, failed_reads: failed, last_scan: scan }: Source): string {
  const counts: [number, string][] = [
    [questions?.count ?? 0, "in need of an answer"],
    [(failed?.count ?? 0) + (scan?.unreadable.count ?? 0), "unreadable"],
    [scan?.waiting.count ?? 0, "still arriving"],
    [scan?.overlooked?.count ?? 0, "left out"],
  ];
  const present = counts.filter(([number]) => number > 0);
  return present.map(([number, state]) => `${plural(number, "file")} ${state}`).join(", ");
}

export function SourceLine({ source }: { source: Source }): Child {
  const findings = findingsOf(source);
  return (
    <p class="muted">
      {`Source ${source.location}: ${stateOf(source)}`}
      {findings && ", "}
      {findings && <a href={itemPath("spaces", source.space)}>{findings}</a>}
    </p>
  );
}

function summary(scan: SourceScan | undefined): string | undefined {
  if (!scan?.ended_at) return undefined;
  return `${localTime(scan.ended_at)}: ${scan.failure ? "failed" : CHANGES.map((kind) => `${count(scan[kind].count)} ${kind}`).join(", ")}`;
}

function liesWithin(inner: string, outer: string): boolean {
  return `${inner.replace(/\/+$/, "")}/`.startsWith(`${outer.replace(/\/+$/, "")}/`);
}

function overlapsOf(space: string, location: string, sources: Source[]): string[] {
  const overlaps: string[] = [];
  for (const other of sources) {
    if (other.space === space || other.is_detached) continue;
    if (liesWithin(location, other.location)) {
      overlaps.push(
        `The space “${other.space}” serves these files already. Each slide gets a second record, with annotations of its own.`,
      );
    } else if (liesWithin(other.location, location)) {
      overlaps.push(`${other.location} stays in the space “${other.space}”, and is left out here.`);
    }
  }
  return overlaps;
}

export function SpaceSource({ space }: { space: string }): Child {
  const sources = useSources();
  const source = sources.find((it) => it.space === space);
  const path = `/v1/sources/${encodeURIComponent(space)}`;
  const isAttached = source?.is_detached === false;
  const put = (request: AttachSource): Promise<unknown> => {
    const overlaps = request.location === source?.location ? [] : overlapsOf(space, request.location, sources);
    if (overlaps.length === 0) return api.put(path, request);
    return confirm("The sources overlap", overlaps.join(" "), "Attach anyway", () => api.put(path, request));
  };
  const patterns = source?.exclude?.join("; ") ?? "";
  const attach = (): Promise<unknown> =>
    openForm({
      title: `Source of ${space}`,
      text: ["Everybody who can read the space can read these files. Nothing is copied, and nothing is written there."],
      fields: {
        location: text("Folder or bucket", {
          value: source?.location,
          hint: "Such as /mnt/slides/2026 or s3://slides/2026, within a root in the servers' configuration",
        }),
        exclude: text("Leave out", { value: patterns, optional: true, hint: "Patterns, such as *.log; old/*" }),
        links: checkbox("Follow symbolic links within the root", source?.follows_links),
      },
      action: isAttached ? "Save" : "Attach",
      send: ({ location, exclude, links }) => {
        // What was not changed here stays as a colleague may have set it.
        const request: AttachSource = { location };
        if (exclude !== patterns) request.exclude = exclude.split(/\s*;\s*/).filter(Boolean);
        if (links !== (source?.follows_links ?? false)) request.follow_links = links;
        return put(request);
      },
    });
  const detach = (): Promise<void> =>
    confirm("Detach the source?", "Files without copies are offline until it is attached again.", "Detach", () =>
      api.post(`${path}/detach`),
    );
  const actions: Actions = [
    isAttached && ["Scan now", () => api.post(`${path}/scans`, {})],
    [isAttached ? "Change settings" : "Attach a source", attach],
    isAttached && ["Detach", detach],
  ];
  return (
    <>
      <Section title="Source" buttons={actions}>
        {source ? (
          facts(source)
        ) : (
          <p class="muted">A space can serve the files of a folder or bucket where they are.</p>
        )}
      </Section>
      {source && isAttached && <SourceFindings source={source} />}
    </>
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
    "Copies of each new file": source.population ? count(source.population) : undefined,
  });
}
