// Services shared by all boards.

import type { Run } from "../api/analysis_types.ts";
import type { Api } from "../api/api.ts";
import type { Preset } from "../forms/new_analysis_dialog.ts";
import type { Batches } from "../live/batches.ts";
import type { Downloads } from "../live/downloads.ts";
import type { PackageAssets } from "../live/package_assets.ts";
import type { MaterialNames } from "../live/material_names.ts";
import type { Pipelines } from "../live/pipelines.ts";
import type { Runs } from "../live/runs.ts";
import type { State, Store } from "../live/store.ts";
import type { Notices } from "../panels/notices.ts";
import type { Folder } from "../upload/file_upload.ts";

export interface BoardDeps {
  api: Api;
  store: Store<State>;
  runs: Runs;
  batches: Batches;
  pipelines: Pipelines;
  names: MaterialNames;
  downloads: Downloads;
  packageAssets: PackageAssets;
  notices: Notices;
  navigate: (path: string) => void;
  upload: (files: File[], folder: Folder) => void;
  /** Opens the submit dialog. */
  submit: (preset: Preset) => void;
  /** Opens the run's slide with its overlays. */
  showOnSlide: (run: Run) => void;
}
