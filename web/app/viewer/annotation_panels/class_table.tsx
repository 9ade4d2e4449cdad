// The class of new annotations, and the number of annotations in each class.

import { useMemo, useState } from "preact/hooks";
import { count, percent } from "../../format.ts";
import { toHex } from "../../pixels/adjustment.ts";
import { type Child, Swatch } from "../../ui/controls.tsx";
import { Labelled } from "../../ui/fields.tsx";
import { follow } from "../../ui/hooks.ts";
import { classColour } from "../../shapes/annotation.ts";
import { type ClassCount, classNamed, countByClass } from "../annotations/classes.ts";
import type { AnnotationEditor } from "../annotations/editor.ts";
import { CLASS_LIST, leaveAtEnter, NAME_LENGTH_MAX } from "./form.tsx";

const ROWS_MAX = 50;

export function ClassTable({ editor }: { editor: AnnotationEditor }): Child {
  follow(editor);
  const counts = useMemo(() => countByClass(editor.model.all()), [follow(editor.model)]);
  const [typed, setTyped] = useState(editor.classification?.name ?? "");
  const choose = (name: string): void => {
    setTyped(name);
    editor.classification = classNamed(name, editor.model.all());
  };
  const [shown, allPoints] = [counts.slice(0, ROWS_MAX), counts.reduce((total, { points }) => total + points, 0)];
  const row = ({ name, classification, points, shapes }: ClassCount): Child => (
    <tr key={name}>
      <td><button title="Use for new annotations" onClick={() => choose(name)}><Swatch colour={toHex(classColour(classification))} />{name || "No class"}</button></td>
      {[count(points), points > 0 && percent(points / allPoints, 1), count(shapes)].map((figure) => <td>{figure}</td>)}
    </tr>
  );
  return (
    <div class="control-group">
      {(!editor.selected || editor.tool !== "select") && <Labelled title="Class of new annotations"><input maxLength={NAME_LENGTH_MAX} onKeyDown={leaveAtEnter} list={CLASS_LIST} placeholder="No class" value={typed} onInput={(event) => choose(event.currentTarget.value)} /></Labelled>}
      <datalist id={CLASS_LIST}>{shown.map(({ name }) => name && <option value={name} />)}</datalist>
      {counts.some(({ name, points }) => name !== "" || points > 0) && (
        <table class="class-counts">
          <thead><tr>{["Class", "Points", "Share", "Shapes"].map((title) => <th scope="col">{title}</th>)}</tr></thead>
          <tbody>{shown.map(row)}{counts.length > ROWS_MAX && <tr><td colSpan={4}>and {count(counts.length - ROWS_MAX)} more</td></tr>}</tbody>
        </table>
      )}
    </div>
  );
}
