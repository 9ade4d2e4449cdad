import assert from "node:assert/strict";
import { test } from "node:test";
import type { FormSchema } from "../../app/api/analysis_types.ts";
import { type Field, fieldsOf, parseValidationErrors, valueOf } from "../../app/runs/form/schema.ts";

const FORM: FormSchema = {
  properties: {
    background: {
      type: "integer",
      title: "Background",
      description: "How bright.",
      minimum: 1,
      maximum: 255,
      default: 220,
    },
    exact: { type: "boolean" },
    genome: { type: "string", enumFrom: "databases", enum: ["hg19", "hg38"], default: "hg38" },
    min_size: { type: ["number", "null"], exclusiveMinimum: 0 },
    regions: { type: "array", default: [1, 2] },
    who: { description: "Who asks" },
  },
  required: ["who"],
};

const field = (fields: Field[], name: string): Field => {
  const found = fields.find((one) => one.name === name);
  assert.ok(found, name);
  return found;
};

test("a schema becomes fields, required ones first", () => {
  const fields = fieldsOf(FORM);
  assert.deepEqual(
    fields.map(({ name, kind, initial }) => [name, kind, initial]),
    [
      ["who", "text", ""],
      ["background", "number", "220"],
      ["exact", "boolean", "false"],
      ["genome", "choice", "1"],
      ["min_size", "number", ""],
      ["regions", "json", "[1,2]"],
    ],
  );
  const background = field(fields, "background");
  assert.deepEqual([background.title, background.hint, background.step], ["Background", "How bright. 1 to 255", "1"]);
  assert.deepEqual([field(fields, "min_size").title, field(fields, "min_size").hint], ["Min size", "Above 0"]);
});

test("field text is parsed to the schema's types", () => {
  const fields = fieldsOf(FORM);
  const value = (name: string, text: string): unknown => valueOf(field(fields, name), text);
  assert.equal(value("background", "7"), 7);
  assert.equal(value("background", ""), undefined);
  assert.equal(value("exact", "true"), true);
  assert.equal(value("genome", "0"), "hg19");
  assert.deepEqual(value("regions", '{"a":[1]}'), { a: [1] });
  assert.equal(value("regions", "{"), "{", "the server says what is wrong with it");
  assert.equal(value("who", "7"), "7");
});

test("fields are prefilled from an earlier run and offer its inputs", () => {
  const form: FormSchema = {
    properties: { control: { type: "string", enumFrom: "inputs" }, genome: { enumFrom: "databases", enum: [null] } },
  };
  const inputs = [
    { id: "m-1", name: "a.svs" },
    { id: "m-2", name: "b.svs" },
  ];
  const fields = fieldsOf(form, inputs, { control: "m-2" });
  assert.equal(field(fields, "control").initial, "1");
  assert.deepEqual(
    field(fields, "control").choices.map(({ label }) => label),
    ["a.svs", "b.svs"],
  );
  assert.deepEqual([field(fields, "genome").choices, field(fields, "genome").hint], [[], "No options available yet"]);
});

// Uses the server's error format.
test("validation errors are assigned to their fields", () => {
  const detail =
    'parameters: "who" is a required property; parameters/genome: "a; b" does not match "^[a-z]+$"; ' +
    "parameters/regions/0: 3 is not a string; parameters: Additional properties are not allowed ('speed' was unexpected)";
  const { fields, others } = parseValidationErrors(detail, fieldsOf(FORM));
  assert.deepEqual(
    [...fields],
    [
      ["who", "This field is required"],
      ["genome", '"a; b" does not match "^[a-z]+$"'],
      ["regions", "3 is not a string"],
    ],
  );
  assert.deepEqual(others, ["parameters: Additional properties are not allowed ('speed' was unexpected)"]);
  assert.deepEqual(parseValidationErrors("2 inputs: a run of 'tissue' has 1", []).others, ["2 inputs: a run of 'tissue' has 1"]);
});

test("a region is offered as a choice, not as JSON", () => {
  const form = { properties: { region: { type: "object", format: "geojson" } } };
  const region = { type: "Polygon", coordinates: [[[5, 6], [45, 6], [45, 36]]] };
  assert.deepEqual(fieldsOf(form, [], { region })[0]?.choices, [{ value: region, label: "Region of 40 × 30 px at x 5, y 6" }]);
  assert.deepEqual(fieldsOf(form).map(({ kind, choices, noChoice }) => [kind, choices, noChoice]), [["choice", [], "Whole slide"]]);
});
