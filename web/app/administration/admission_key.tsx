// Creates the key with which one new node joins.

import type { AdmissionKey, CreateAdmissionKey } from "../api/generated.ts";
import { api } from "../services.ts";
import { openForm, showSecret } from "../ui/dialog.tsx";
import { ManualLink } from "../ui/manual_link.tsx";

export async function offerAdmissionKey(): Promise<void> {
  const request: CreateAdmissionKey = { admits: "one_node" };
  const created = await openForm({
    title: "Add a node",
    text: [
      <p key="setup">
        A machine with the package needs no key from here.{" "}
        <ManualLink page="install.md#joining">How it joins</ManualLink>
      </p>,
      "A node that you start by hand needs an admission key. The key admits one node, within an hour. " +
        "Guard it, because that node gets copies of files.",
    ],
    action: "Create a key",
    send: () => api.post<AdmissionKey>("/v1/admission-keys", request),
  });
  if (!created?.key) return;
  const next = <ManualLink page="admission.md#add-a-node">How to start the node with it</ManualLink>;
  await showSecret("Admission key", created.key, next);
}
