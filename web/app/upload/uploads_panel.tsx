// This browser's uploads: one line for all, and a row for each that needs attention.

import { count, plural } from "../format.ts";
import { store } from "../services.ts";
import { CommandHelp } from "../ui/command_help.tsx";
import { Button, type Child, classes, Disclosure, IconButton, ProgressBar } from "../ui/controls.tsx";
import type { IconName } from "../ui/icons.tsx";
import { fileName, namesHidden } from "../ui/privacy.ts";
import { chooseFiles, chooseUploads } from "./file_selection.tsx";
import type { Progress } from "../api/upload/file_upload.ts";
import { describe } from "./progress_text.ts";
import { isUnderway } from "./upload_queue.ts";
import { uploadNew, uploads } from "./uploads.ts";

const LISTED_MAX = 100;

export function UploadsPanel(): Child {
  return (
    <section class="uploads" aria-label="Uploads">
      <div class="control-row">
        <Button kind="upload" icon="upload" onClick={() => chooseUploads()}>Upload</Button>
        <IconButton icon="folder" label="Choose a folder" onClick={() => chooseUploads(undefined, true)} />
      </div>
      <UploadProgress />
    </section>
  );
}

export function UploadProgress(): Child {
  const [all, { files, size }] = [store.state.uploads, uploads.finished];
  const queue = all.filter(isUnderway);
  const sum = (of: (one: Progress) => number | undefined): number => queue.reduce((total, one) => total + (of(one) ?? 0), 0);
  const total = { key: "", name: "", state: "sending", size: size + sum((one) => one.size), sent: size + sum((one) => one.sent), rate: sum((one) => one.rate) } as const;
  const isSeveral = queue.length > 0 && files + queue.length > 1;
  const rows = (items: Progress[]): Child => items.slice(0, LISTED_MAX).map((progress) => <UploadRow key={progress.key} progress={progress} />);
  const title = <>{`${count(files + 1)} of ${plural(files + queue.length, "file")} · ${describe(total)}`}<ProgressBar value={total.sent / total.size} /></>;
  return all.length > 0 && (
    <div class="upload-rows">
      {isSeveral && <Disclosure kind="upload-total" title={title}><Button onClick={() => uploads.discardWaiting()}>Cancel the queued files</Button>{rows(queue.filter(({ problem }) => !problem))}</Disclosure>}
      {rows(all.filter((one) => !isSeveral || one.problem || !isUnderway(one)))}
    </div>
  );
}

function UploadRow({ progress }: { progress: Progress }): Child {
  const { key, state, problem, sent, size } = progress;
  const name = fileName(progress);
  const tool = (icon: IconName, label: string, run: () => unknown): Child => <IconButton icon={icon} title={label} label={`${label}: ${name}`} onClick={run} />;
  const remedy = problem?.remedy ?? (state === "interrupted" && "Drop or choose the same file again to resume the upload.");
  return (
    <div class="upload-row" data-upload={name} data-state={state}>
      <div class="upload-head">
        <span class="card-name" title={name}>{name}</span>
        {state === "interrupted" ? tool("file", "Choose the file again", () => chooseFiles(uploadNew))
          : isUnderway(progress) ? tool("pause", "Pause", () => uploads.pause(key)) : tool("play", "Resume", () => uploads.resume(key))}
        {tool("close", "Cancel upload", () => uploads.discard(key).catch(() => {}))}
      </div>
      <span class={classes({ "card-meta": true, bad: problem })}>{(namesHidden.value && problem?.title) || describe(progress)}</span>
      <ProgressBar value={sent !== undefined && size > 0 ? sent / size : state === "sending" ? "unknown" : undefined} />
      {remedy && <p class="muted">{remedy}<CommandHelp text={remedy} /></p>}
    </div>
  );
}
