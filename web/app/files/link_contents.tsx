// The part of a form that chooses what a link hides, and names the files that it would leave out.

import { signal } from "@preact/signals";
import type { Api } from "../api/api.ts";
import type { LeftOutFile, LeftOutReason, LinkContents, Redaction, ShareTarget } from "../api/generated.ts";
import { plural } from "../format.ts";
import { type Child, ErrorText } from "../ui/controls.tsx";
import type { Input } from "../ui/dialog_fields.tsx";
import { Checkbox, Labelled, Select } from "../ui/fields.tsx";
import { useLoad } from "../ui/hooks.ts";

export const HIDDEN: Record<Redaction, string> = {
  nothing: "Nothing",
  label: "Label and macro image",
  identifiers: "Label, names, barcodes and dates",
};

const REASONS: Record<LeftOutReason, string> = {
  other_patient: "names another case or patient",
  picture: "is a plain picture, which may show a label",
  not_read_yet: "is not yet known to be a slide",
  not_a_slide: "is not a readable slide",
  not_allowed: "is not yours to give out",
  too_many: "is older than the files that one link can list",
};

export interface ContentsChoice {
  hide: Redaction;
  pictures: string[];
}

export function linkContents(api: Api, link: { target: ShareTarget; consultation?: boolean }): Input<ContentsChoice> {
  const chosen = signal<ContentsChoice>({ hide: "identifiers", pictures: [] });
  const chooseHidden = (hide: Redaction): void => {
    chosen.value = { hide, pictures: [] };
  };
  const include = (picture: string, isIncluded: boolean): void => {
    const pictures = chosen.value.pictures.filter((other) => other !== picture);
    if (isIncluded) pictures.push(picture);
    chosen.value = { ...chosen.value, pictures };
  };
  function Fields(): Child {
    const { hide, pictures } = chosen.value;
    const preview = useLoad(() => api.post<LinkContents>("/v1/link/preview", { ...link, hide }), [hide]);
    return (
      <>
        <Labelled title="Hide">
          <Select options={HIDDEN} value={hide} choose={chooseHidden} />
        </Labelled>
        {!preview.value && !preview.error && <p class="muted">Checking what the link would show …</p>}
        <ErrorText text={preview.error} />
        {preview.value && <LeftOut contents={preview.value} included={pictures} include={include} />}
      </>
    );
  }
  return { element: <Fields />, read: () => chosen.value };
}

interface LeftOutProps {
  contents: LinkContents;
  included: string[];
  include: (picture: string, isIncluded: boolean) => void;
}

function LeftOut({ contents, included, include }: LeftOutProps): Child {
  if (contents.left_out === 0) return null;
  const unnamed = contents.left_out - contents.left_out_files.length;
  const row = ({ material, name, reason, may_include: mayInclude }: LeftOutFile): Child => (
    <div key={material}>
      <p>
        {name} {REASONS[reason]}.
      </p>
      {mayInclude && (
        <Checkbox
          label={`Include ${name}`}
          checked={included.includes(material)}
          set={(isChecked) => include(material, isChecked)}
        />
      )}
    </div>
  );
  return (
    <fieldset class="fields">
      <legend>
        Left out: {contents.left_out - included.length} of {plural(contents.left_out + contents.files, "file")}
      </legend>
      {contents.left_out_files.map(row)}
      {unnamed > 0 && <p class="muted">Not named here: {plural(unnamed, "file")}.</p>}
    </fieldset>
  );
}

/** What the maker is told with the new link, and its readers beside the slides. */
export function leftOutText(count: number | undefined): string {
  return count ? `This link leaves out ${plural(count, "file")}.` : "";
}
