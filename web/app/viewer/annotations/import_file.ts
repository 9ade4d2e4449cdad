// Sends a file of annotations to the server, which reads it, and shows the report.

import { signal } from "@preact/signals";
import type { ImportReport } from "../../api/generated.ts";
import { asProblem, inputProblem } from "../../api/problem.ts";
import { count, percent, plural } from "../../format.ts";
import { api } from "../../services.ts";
import type { Point } from "../../shapes/point.ts";
import { whenChanged } from "../../signals.ts";
import { notices } from "../../ui/notices.tsx";
import type { SlideViewer } from "../slide/slide_viewer.ts";
import type { AnnotationModel } from "./model.ts";
import { boundsOffset, type OriginChoice } from "./origin_choice.tsx";
import { annotationsPath } from "./server_versions.ts";
import type { AnnotationSync } from "./sync.ts";
import type { AnnotationStorage } from "./sync_scheduler.ts";
import { importFile } from "../../api/json_lines.ts";

const FILE_MIB_MAX = 512;

export class FileImport {
  /** The progress, and then the report, which may be too long for the time of a notice. */
  readonly status = signal("");

  constructor(
    private readonly model: AnnotationModel,
    private readonly storage: AnnotationStorage,
    private readonly origins: OriginChoice,
    private readonly viewer: SlideViewer,
  ) {
    whenChanged(viewer.slideRevision, () => this.show(""));
  }

  private show(text: string, slideId = this.model.slideId): void {
    if (slideId === this.model.slideId) this.status.value = text;
  }

  async importAndReport(file: File): Promise<void> {
    const sync = this.storage.current;
    const tell = (text: string, isWarning: boolean): void => {
      notices.show(text, isWarning ? "warn" : "plain", "import");
      this.show(isWarning ? text : "", sync?.slideId);
    };
    try {
      if (!sync) throw inputProblem("Not imported", "annotations belong to the file's first image", "Open that image.");
      if (sync.mayChange === false) throw inputProblem("Not imported", "you may not annotate this slide", "Ask a member of its case.");
      if (file.size > FILE_MIB_MAX * 2 ** 20) throw inputProblem("Too large", `it is larger than ${FILE_MIB_MAX} MiB`, "Export fewer objects.");
      const report = await this.import(file, sync);
      if (report) tell(describe(report), Object.keys(report.notes).length > 0);
    } catch (thrown) {
      const { status, detail, remedy } = asProblem(thrown, "the cluster");
      tell(`${file.name} was not imported: ${detail}. ${status === 0 ? "Import it again: nothing is doubled." : remedy}`, true);
    }
  }

  private async import(file: File, sync: AnnotationSync): Promise<ImportReport | undefined> {
    const { model, viewer } = this;
    const isOpen = (): boolean => model.slideId === sync.slideId;
    const send = (query: string, verb: string): Promise<ImportReport> => {
      this.show(`Sending ${file.name}`, sync.slideId);
      const path = `${annotationsPath(sync.slideId)}/import?progress=true&replace=true&${query}`;
      return importFile(api, path, file, (done) => this.show(`${verb} ${file.name}: ${percent(done)}`, sync.slideId));
    };
    const trial = boundsOffset(viewer.slide) && (await send("dry_run=true", "Reading"));
    if (!isOpen()) return undefined;
    this.show("");
    const origin = trial?.bounds_offset ? await this.origins.ask("The file's outlines are shown in two places. Which fit the tissue?", trial.bounds_offset as Point, trial.preview as Point[][]) : "slide";
    if (!origin) return undefined;
    await sync.catchUp();
    const before = new Map(model.all().map((annotation) => [annotation.id, annotation]));
    const report = await send(`origin=${origin}`, "Importing");
    await sync.catchUp();
    if (isOpen()) model.addUndoStep(new Map(sync.changedIn(report.versions).map((id) => [id, before.get(id)])));
    return report;
  }
}

function describe({ added, replaced, unchanged, notes }: ImportReport): string {
  const kinds = replaced + unchanged > 0 ? `: ${count(added)} added, ${count(replaced)} replaced, ${count(unchanged)} unchanged` : "";
  const sentences = Object.entries(notes).map(([reason, objects]) => ` ${count(objects ?? 0)} ${reason}.`);
  return `Imported ${plural(added + replaced + unchanged, "annotation")}${kinds}.${sentences.join("")}`;
}
