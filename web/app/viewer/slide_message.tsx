// Stands in for a slide that cannot be shown yet or at all, and says what to do.

import type { Problem } from "../api/problem.ts";
import type { Material } from "../api/types.ts";
import { CsvCard, isCsv } from "../files/csv_card.tsx";
import { DownloadLink } from "../files/download_link.tsx";
import { materialState } from "../files/material_state.ts";
import { whyOffline } from "../api/sources.ts";
import { fileSize } from "../format.ts";
import { downloads, store } from "../services.ts";
import { type Child, Facts, MessageCard, ProgressBar } from "../ui/controls.tsx";
import { useLoad } from "../ui/hooks.ts";
import { fileName, namesHidden } from "../ui/privacy.ts";
import { ArchivedView } from "./archived_view.tsx";
import { explainProblem } from "./problem_text.ts";

const ORIGINAL = "file?download=true";

export function SlideMessage(): Child {
  const { material, slide, problem } = store.state;
  if (material?.state === "archived") return <ArchivedView material={material} />;
  if (material && whyOffline(material)) return <div class="stage-message" aria-live="polite">{offlineCard(material)}</div>;
  return !slide && <div class="stage-message" aria-live="polite">{problem ? problemCard(problem, material) : waitingCard(material)}</div>;
}

function spinner(text: string): Child {
  return <p class="opening"><span class="spinner" />{text}</p>;
}

function offlineCard(material: Material): Child {
  return (
    <MessageCard icon="warning" title="This slide is offline">
      <p>{whyOffline(material)}</p>
      <p class="remedy">Its annotations and results are kept. It opens by itself when its file is back.</p>
    </MessageCard>
  );
}

function waitingCard(material: Material | undefined): Child {
  return material?.state !== "receiving" ? spinner("Opening …") : (
    <MessageCard icon="slide" title="The slide is uploading">
      <p>{fileName(material)}, {fileSize(material)}. It opens when the upload completes.</p>
      <ProgressBar value={materialState(material).progress ?? "unknown"} />
    </MessageCard>
  );
}

function PlainImage({ file }: { file: Material }): Child {
  const { value: address } = useLoad(() => downloads.address(file, ORIGINAL), [file.id]);
  return address && <img class="preview" src={address} alt={file.name} />;
}

function problemCard(problem: Problem, material: Material | undefined): Child {
  const { code, detail, retryable } = problem;
  const file = retryable || namesHidden.value ? undefined : material;
  if (file && isCsv(file)) return <CsvCard material={file} />;
  // Browsers cannot show a TIFF, so its own problem is reported.
  const isImage = /^image\/(png|jpeg|gif|webp|avif|bmp|svg)/.test(file?.media_type ?? "");
  const plain = file?.content?.kind === "unreadable" ? { title: "This file cannot be shown", remedy: file.content.reason } : explainProblem(problem);
  const { title, remedy } = plain ?? problem;
  const mayBeInTrash = ["deleted", "not_found"].includes(code) && store.state.me !== undefined;
  const technical = [plain && !namesHidden.value && detail, `Error code: ${code}`, material?.blake3 && `BLAKE3: ${material.blake3}`];
  return (
    <MessageCard kind="problem" code={code} icon={retryable ? "warning" : material ? "file" : "search"} title={isImage ? "This image cannot be opened as a slide" : title}>
      {!plain && !namesHidden.value && <p>{detail}</p>}
      <p class="remedy">{remedy}</p>
      {retryable && spinner("Trying again …")}
      {file && <Facts of={{ Name: file.name, Size: fileSize(file), Type: file.media_type }} />}
      {file && isImage && <PlainImage file={file} />}
      {file && downloads.cachedAddress(file, ORIGINAL) && <DownloadLink material={file} part={ORIGINAL} label="Download the file" kind="button primary" />}
      {mayBeInTrash && <a class="button" href="/trash">Open the trash</a>}
      {!material && !retryable && <a class="button primary" href="/">Back to the worklist</a>}
      <details class="muted problem-details"><summary>Technical details</summary>{technical.map((line) => line && <p>{line}</p>)}</details>
    </MessageCard>
  );
}
