// The page's part in adding a node: its admission key, and the way to the rest in the manual.

import { store } from "../services.ts";
import { ActionButton } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { ManualLink } from "../ui/manual_link.tsx";

/** Without logins, a node joins without a key. */
export function nodesNeedKeys(): boolean {
  return store.state.cluster?.auth !== "off";
}

export async function addNode(): Promise<void> {
  const { offerAdmissionKey } = await import("./admission_key.tsx");
  await offerAdmissionKey();
}

export function AddNode({ label }: { label: string }): Child {
  if (nodesNeedKeys()) return <ActionButton label={label} run={addNode} />;
  return <ManualLink page="scaling.md#adding-a-node">{label}</ManualLink>;
}
