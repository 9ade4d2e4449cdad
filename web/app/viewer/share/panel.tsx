// The panel for pictures, printing and links.

import { signal } from "@preact/signals";
import type { Me } from "../../api/generated.ts";
import { findMaterials } from "../../api/search.ts";
import type { Material } from "../../api/types.ts";
import { SHARE_ACTION, shareFiles } from "../../files/share_dialog.ts";
import { api, isGuest, store, visit } from "../../services.ts";
import { Button, type Child } from "../../ui/controls.tsx";
import { useSending } from "../../ui/dialog.tsx";
import { Checkbox, Labelled, Select } from "../../ui/fields.tsx";
import { useLoad } from "../../ui/hooks.ts";
import { notices } from "../../ui/notices.tsx";
import { namesHidden } from "../../ui/privacy.ts";
import type { PaneProps } from "../panes/viewer_layout.ts";
import { saveFile } from "../slide/save_file.ts";
import { takePicture } from "./picture.ts";
import { copyLink } from "./working_link.ts";

const WIDTHS = { "0": "As on the screen", "1000": "1000 pixels wide", "2000": "2000 pixels wide", "4000": "4000 pixels wide" };
const width = signal<keyof typeof WIDTHS>("0");
const isDated = signal(false);

export function SharePanel({ pane, layout }: PaneProps): Child {
  const { isSending, error, send } = useSending((thrown) => `There is no picture: ${(thrown as Error).message}.`);
  const save = (): void => send(async () => saveFile(await takePicture(layout, Number(width.value), isDated.value), layout.main.name, "png"));
  const copy = async (): Promise<void> => {
    const picture = takePicture(layout, Number(width.value), isDated.value);
    try {
      // Safari only allows the write during the click, so it gets the promise.
      await navigator.clipboard.write([new ClipboardItem({ "image/png": picture })]);
      notices.show("Picture copied.");
    } catch {
      await picture;
      const reason = isSecureContext ? "the browser did not allow it" : "browsers only allow that on HTTPS pages";
      notices.show(`The picture was not copied: ${reason}.`, "warn", "picture", { label: "Save it instead", run: save });
    }
  };
  const [{ material }, { me }] = [pane, store.state];
  const mayShare = useLoad(() => material && me && mayChange(material, me), [material?.id, me?.name]).value && !namesHidden.value;
  return (
    <>
      <Labelled title="Size of the picture" error={error}><Select options={WIDTHS} value={width.value} choose={(key) => (width.value = key)} /></Labelled>
      <Checkbox label="With the date and time" checked={isDated.value} set={(checked) => (isDated.value = checked)} />
      <Button aria-disabled={isSending} onClick={save}>{isSending ? "Loading the details …" : "Save a picture"}</Button>
      <Button aria-disabled={isSending} onClick={() => send(copy)}>Copy a picture</Button>
      <Button onClick={() => window.print()}>Print</Button>
      {(!isGuest || visit) && <Button onClick={copyLink}>Copy the link</Button>}
      {material && mayShare && <Button onClick={() => shareFiles(api, { material: material.id }, material.name)}>{SHARE_ACTION}</Button>}
    </>
  );
}

/** Only search results tell the caller's rights, and a search cannot name an id. */
async function mayChange({ id, created_at: from }: Material, { administrator }: Me): Promise<boolean> {
  const before = new Date(Date.parse(from) + 1).toISOString();
  return administrator || (await findMaterials(api, { from, before, limit: 100 })).items.some((found) => found.material.id === id && found.may_change);
}
