// The changes of one slide that the server has not confirmed yet.

import type { Annotation } from "../../shapes/annotation.ts";

const REQUEST_CHANGES_MAX = 1_000;
/** Leaves room for the rest of the request. */
const REQUEST_BYTES_MAX = 2 ** 20 - 100;

export interface Edit {
  id: string;
  /** The version that the user saw. */
  replaces?: number | undefined;
  /** Absent for a deletion. */
  feature?: Annotation | undefined;
}

export class Outbox {
  /** The latest edit of each annotation. */
  readonly edits = new Map<string, Edit>();
  /** A request without a response may have been applied. It is repeated as it was, or later edits would conflict with it. */
  private unanswered: Edit[] = [];
  private readonly oversized = new WeakSet<Edit>();

  add(edit: Edit): void {
    this.edits.set(edit.id, { ...edit, replaces: (this.edits.get(edit.id) ?? edit).replaces });
  }

  /** Empty if nothing is left that fits into a request. */
  nextRequest(): Edit[] {
    if (this.unanswered.length > 0) return this.unanswered;
    const all = [...this.edits.values()];
    // Deletions go first, because a full slide accepts nothing else.
    const deletions = all.filter(({ feature }) => !feature);
    const encoder = new TextEncoder();
    let total = 0;
    for (const edit of deletions.length > 0 ? deletions : all) {
      if (this.oversized.has(edit)) continue;
      const bytes = encoder.encode(JSON.stringify(edit)).length + 1;
      if (bytes > REQUEST_BYTES_MAX) this.oversized.add(edit);
      else if ((total += bytes) > REQUEST_BYTES_MAX || this.unanswered.push(edit) === REQUEST_CHANGES_MAX) break;
    }
    return this.unanswered;
  }

  endRequest(): void {
    this.unanswered = [];
  }

  /** An edit made during the request stays, and now replaces `version`. */
  confirm(sent: Edit, version: number): void {
    const latest = this.edits.get(sent.id);
    if (latest === sent) this.edits.delete(sent.id);
    else if (latest) latest.replaces = version;
  }
}
