// Offers the values of a column with their counts, or its range, and sorts by it.

import { useState } from "preact/hooks";
import type { ColumnValues, SelectionPage } from "../api/generated.ts";
import { count, plural } from "../format.ts";
import { parameter, parameters, setParameters } from "../router.ts";
import { api } from "../services.ts";
import {
  type ColumnChoice,
  choiceIn,
  choiceParameters,
  filterIn,
  type Query,
  withQuery,
} from "../studies/selection.ts";
import { Pending } from "../ui/actions.tsx";
import { Button, type Child, Tabs } from "../ui/controls.tsx";
import { Dialog, openDialog } from "../ui/dialog.tsx";
import { Labelled } from "../ui/fields.tsx";
import { useLoad } from "../ui/hooks.ts";
import { ColumnSelect } from "./column_choice.tsx";
import { type Column, rounded } from "./columns.ts";

/** So many different numbers are grades, which people tick. */
const GRADES_MAX = 12;
const ORDERS = { none: "By name", ascending: "Ascending", descending: "Descending" };

export function showFilter(place: Query, columns: Column[], first: Column | undefined): Promise<void> {
  return openDialog(({ close }) => {
    const [name, setName] = useState(first?.name ?? "");
    return (
      <Dialog title="Filter and sort" close={close} footer={<Button onClick={close}>Done</Button>}>
        <ColumnSelect title="Column" columns={columns} value={name} choose={setName} />
        <Order column={name} />
        <Choices key={name} place={place} column={name} />
      </Dialog>
    );
  });
}

function Order({ column }: { column: string }): Child {
  const direction = parameter("descending") ? "descending" : "ascending";
  const choose = (order: keyof typeof ORDERS): void =>
    setParameters({ sort: order === "none" ? "" : column, descending: order === "descending" ? "true" : "" });
  const value = parameter("sort") === column ? direction : "none";
  return (
    <div class="sort-order">
      <Tabs label="Order" options={ORDERS} value={value} choose={choose} />
    </div>
  );
}

function Choices({ place, column }: { place: Query; column: string }): Child {
  const query = { ...place, filter: filterIn(parameters.value, column), values: column, limit: "1" };
  const loaded = useLoad(() => api.get<SelectionPage>(withQuery("/v1/selection", query)), []);
  const values = loaded.value?.values;
  if (!values) return <Pending of={loaded} />;
  const choice = choiceIn(parameters.value, column);
  const change = (changes: Partial<ColumnChoice>): void =>
    setParameters(choiceParameters(column, { ...choice, ...changes }));
  const hasRange = values.numbers > 0 && (values.distinct > GRADES_MAX || !values.counts.every(isGrade));
  const hasTexts = values.counts.some(({ value }) => Number.isNaN(Number.parseFloat(value)));
  return (
    <>
      {hasRange && <Range {...{ values, choice, change }} />}
      <Values
        values={hasRange && !hasTexts ? { ...values, counts: [], distinct: 0 } : values}
        {...{ choice, change }}
      />
    </>
  );
}

function isGrade({ value }: { value: string }): boolean {
  return !/^-?\d*\.\d/.test(value);
}

interface Props {
  values: ColumnValues;
  choice: ColumnChoice;
  change: (changes: Partial<ColumnChoice>) => void;
}

function Range({ values: { numbers, least = 0, greatest = 0 }, choice, change }: Props): Child {
  const end = (title: string, key: "from" | "to"): Child => (
    <Labelled title={title}>
      <input
        type="number"
        step="any"
        defaultValue={choice[key]}
        onChange={({ currentTarget }) => change({ [key]: currentTarget.value })}
      />
    </Labelled>
  );
  return (
    <>
      <p class="muted">{`${plural(numbers, "number")} from ${rounded(least)} to ${rounded(greatest)}`}</p>
      <div class="range-ends">
        {end("At least", "from")}
        {end("At most", "to")}
      </div>
    </>
  );
}

function Values({ values: { counts, distinct, empty }, choice, change }: Props): Child {
  const offered = empty > 0 ? [...counts, { value: "", files: empty }] : counts;
  const others = (value: string): string[] => choice.values.filter((it) => it.toLowerCase() !== value.toLowerCase());
  const tick = (value: string, isTicked: boolean): void =>
    change({ values: isTicked ? [...others(value), value] : others(value) });
  return (
    <div class="value-counts">
      {offered.map(({ value, files }) => (
        <label key={value} class="checkbox-field">
          <input
            type="checkbox"
            checked={others(value).length < choice.values.length}
            onChange={({ currentTarget }) => tick(value, currentTarget.checked)}
          />
          <span>{value || <i>No value</i>}</span> <span class="muted">{count(files)}</span>
        </label>
      ))}
      {distinct > counts.length && (
        <p class="muted">{`The search finds the ${plural(distinct - counts.length, "rarer value")}.`}</p>
      )}
    </div>
  );
}
