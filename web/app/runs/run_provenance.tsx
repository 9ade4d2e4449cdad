// Shows what a run computed from: the hashes of its code and files, and its parameters with their defaults.

import type { Provenance, RunFile, RunFolder } from "../api/generated.ts";
import { plural } from "../format.ts";
import { api } from "../services.ts";
import { Pending } from "../ui/actions.tsx";
import { type Child, Facts } from "../ui/controls.tsx";
import { useLoad } from "../ui/hooks.ts";

const FILES_MAX = 50;

export function RunProvenance({ id }: { id: string }): Child {
  const loaded = useLoad(() => api.get<Provenance>(`/v1/runs/${id}/provenance`), [id]);
  return loaded.value ? <Facts of={rows(loaded.value)} /> : <Pending of={loaded} />;
}

function rows(provenance: Provenance): [string, string][] {
  const { package: code, layer, microtome_version: version, parameters, inputs, input_folder: folder, databases = [] } = provenance;
  const row = (label: string, text: string): [string, string] => [label, text];
  const files = (label: string, all: RunFile[]): [string, string][] => [
    ...all.slice(0, FILES_MAX).map(({ name, material, blake3 }) => row(label, `${name || material}, BLAKE3 ${blake3 ?? "unknown"}`)),
    ...(all.length > FILES_MAX ? [row(label, `and ${plural(all.length - FILES_MAX, "other")}`)] : []),
  ];
  const folders = (label: string, all: RunFolder[]): [string, string][] =>
    all.map(({ name, files: count, blake3 }) => row(label, `${name} (${plural(count, "file")}), BLAKE3 ${blake3}`));
  return [
    ...(version ? [row("Microtome", version)] : []),
    ...files("Package", code ? [code] : []),
    ...files("Environment", layer ? [layer] : []),
    row("All parameters", JSON.stringify(parameters)),
    ...(folder ? folders("Input", [folder]) : files("Input", inputs)),
    ...files("Database", databases),
    ...folders("Database", provenance.large_databases ?? []),
  ];
}
