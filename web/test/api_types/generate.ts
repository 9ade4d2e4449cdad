// Generates the page's API types from a coordinator's OpenAPI description.

import { type JSONSchema, compile } from "json-schema-to-typescript";
import { AuthCluster } from "../page/auth_cluster.ts";

/** Relative to `web/`, where npm runs its scripts. */
export const GENERATED_FILE = "app/api/generated.ts";

/** The schemas that the page uses. Those that they refer to are included automatically. */
const USED = `
  AcceptInvitation Batch Cluster CreateBatch CreateRun CreateSchedule CreateToken ForgottenPassword InstallPipeline
  LoggedIn Login Ticket Material Me Node PageOfMaterial PatchSchedule Pipeline Refresh Register RegisterByMail Registration
  ResetPassword Run Schedule SlideInfo Space SpaceFiles Team User
  AddCoordinator ArrivalNotice AuditEntry BeginMaintenance ChangePassword CreateAccessToken CreateInvitation CreateTeam
  CreateUser CreatedAccessToken CreatedInvitation FoundUser Maintained Operated PatchMe PatchSpace PatchTeam PatchUser PlacementStatus
  PutMember Rebalanced Recover RecoveryPage Revoke AdmissionKey CreateAdmissionKey
  CreateCase FoundCase FoundMaterial MoveMaterial PatchCase PatchCaseStatus PatchMaterial
  DeleteMaterials DeletedMaterial RestoreMaterials Trash Deletion DeletionStep Leftover
  AnnotationPage AnnotationVersion ChangedAnnotations ImportReport FoundCasePage FoundMaterialPage
  Alerts PatchHold CreateShare CreatedShare Grant ResultCounts Provenance
  Colleague CreateNote NoteNotice PatchAssignment Trends IntakeRule PlannedFiling Mismatch LookupMatch AnnouncedCase Consultation CreatedConsultation LoginOptions BrowserLogin
  LinkContents LinkedSlides ReadingLink
  SentConsultation BrowserKey AttachReport SelectionPage AttachSource Source Finding AnswerFindings AnsweredFindings
  ShapeAtPlace ShapeCounts ShapeProgress SlideResult CorrectedColumns UndoReport WebhookAddress WebhookSecret
`.trim().split(/\s+/);

/** Requests in which `null` clears a value. */
const NULLABLE = ["MoveMaterial", "PatchAssignment", "PatchCase", "PatchHold", "PatchMaterial", "PatchMe", "PatchSpace", "PatchUser"];

/** Starts a temporary coordinator and returns what `GENERATED_FILE` should contain. */
export async function generate(): Promise<string> {
  const schemas = await fetchSchemas();
  const missing = USED.filter((name) => !(name in schemas));
  if (missing.length > 0) throw new Error(`/openapi.json has no schema ${missing.join(", ")}: update test/api_types/generate.ts`);
  for (const [name, schema] of Object.entries(schemas)) {
    simplify(schema, NULLABLE.includes(name));
    schema.title = name;
  }
  const root = { anyOf: USED.map((name) => ({ $ref: `#/definitions/${name}` })), definitions: schemas };
  return compile(root, "AnySchema", {
    bannerComment: "// Generated from the server's /openapi.json by `cargo xtask generate`. Do not edit.",
    additionalProperties: false,
    $refOptions: { resolve: { external: false } },
  });
}

async function fetchSchemas(): Promise<Record<string, JSONSchema>> {
  const cluster = new AuthCluster();
  try {
    await cluster.startCoordinator();
    const response = await fetch(`${cluster.server}/openapi.json`, { signal: AbortSignal.timeout(30_000) });
    if (!response.ok) throw new Error(`GET /openapi.json returned ${response.status}`);
    const text = (await response.text()).replaceAll("#/components/schemas/", "#/definitions/");
    return (JSON.parse(text) as { components: { schemas: Record<string, JSONSchema> } }).components.schemas;
  } finally {
    await cluster.stop();
  }
}

/** Removes, in place, what would become comments, tuples or duplicate types, and `null` from optional fields. */
function simplify(schema: JSONSchema, keepNull = false): void {
  for (const key of ["description", "title", "default", "examples", "minItems", "maxItems"]) delete schema[key];
  const { properties = {}, required, items, additionalProperties, anyOf, oneOf, allOf } = schema;
  for (const [name, field] of Object.entries(properties)) {
    if (keepNull || (Array.isArray(required) && required.includes(name))) continue;
    // Every Rust `Option` is described as nullable, but the server and the page both omit optional fields instead.
    if (Array.isArray(field.type)) field.type = field.type.filter((type) => type !== "null");
    if (field.anyOf) field.anyOf = field.anyOf.filter(({ type }) => type !== "null");
  }
  for (const child of [Object.values(properties), items, additionalProperties, anyOf, oneOf, allOf].flat()) {
    if (typeof child === "object") simplify(child);
  }
}
