// Creates share links and S3 key pairs, with which other people and programs use files.

import type { Api } from "../api/api.ts";
import type { CreatedShare, CreateShare, S3Access, ShareTarget } from "../api/generated.ts";
import { linkForOthers } from "../api/link_for_others.ts";
import { repeatablePost } from "../api/repeated_post.ts";
import { BASE_PATH } from "../base_path.ts";
import { openForm, showSecret } from "../ui/dialog.tsx";
import { amount, checkbox, choice, DAY_S, text } from "../ui/dialog_fields.tsx";
import { leftOutText, linkContents } from "./link_contents.tsx";

export const SHARE_ACTION = "Share the files";
const UNITS = { days: "Days", hours: "Hours", minutes: "Minutes" };
const MINUTES_PER_UNIT = { days: 1_440, hours: 60, minutes: 1 };
const S3_ACCESS: Record<S3Access, string> = { read: "Read", write: "Read, write and delete" };

const REVOKING = "You can revoke it under Manage, Grants.";

function creator(api: Api): (share: CreateShare) => Promise<CreatedShare> {
  const post = repeatablePost<CreatedShare>(api, "/v1/shares");
  return ({ label, ...body }) => post({ ...body, ...(label ? { label } : {}) });
}

export async function shareFiles(api: Api, target: ShareTarget, name: string): Promise<void> {
  const create = creator(api);
  const created = await openForm({
    title: `Share ${name}`,
    text: ["Anybody with the link can view the slides in a browser, and download the files, without a login.", REVOKING],
    fields: {
      label: text("Purpose", { optional: true }),
      contents: linkContents(api, { target }),
      annotations: checkbox("Show the annotations", false, "While names are hidden, only their outlines and classes"),
      asMinutesS: amount("Valid for", 60, 7, 3_650),
      unit: choice("Unit", UNITS),
    },
    action: "Create the link",
    send: ({ label, contents, annotations, asMinutesS, unit }) => create({ target, label, annotations, ...contents, expires_in_s: asMinutesS * MINUTES_PER_UNIT[unit] }),
  });
  if (created?.path) await showSecret("Share link", await linkForOthers(api, created.path), leftOutText(created.contents?.left_out));
}

export async function createS3Key(api: Api, space: string): Promise<void> {
  const create = creator(api);
  const created = await openForm({
    title: `S3 key pair for ${space}`,
    text: ["With it, S3 programs use this space as a bucket, with at most your own rights.", REVOKING],
    fields: {
      label: text("Purpose", { optional: true }),
      s3: choice("Allow", S3_ACCESS),
      expires_in_s: amount("Valid for (days)", DAY_S, 90, 3_650),
    },
    action: "Create the key pair",
    send: (values) => create({ target: { space }, ...values }),
  });
  if (!created) return;
  const keys = `AWS_ACCESS_KEY_ID=${created.id} AWS_SECRET_ACCESS_KEY=${created.secret_key}`;
  if (BASE_PATH !== "") {
    const remark = `S3 does not work below the path ${BASE_PATH}. Ask your administrator for a server's own address, and set AWS_ENDPOINT_URL to it.`;
    return showSecret("S3 key pair", `export ${keys}`, remark);
  }
  const endpoint = new URL(api.server || location.origin).origin;
  await showSecret("S3 key pair", `export AWS_ENDPOINT_URL='${endpoint}' ${keys}`);
}
