// Generated from the server's /openapi.json by `cargo xtask generate`. Do not edit.

export type AnySchema =
  | AcceptInvitation
  | Batch
  | Cluster
  | CreateBatch
  | CreateRun
  | CreateSchedule
  | CreateToken
  | ForgottenPassword
  | InstallPipeline
  | LoggedIn
  | Login
  | Ticket
  | Material
  | Me
  | Node
  | PageOfMaterial
  | PatchSchedule
  | Pipeline
  | Refresh
  | Register
  | RegisterByMail
  | Registration
  | ResetPassword
  | Run
  | Schedule
  | SlideInfo
  | Space
  | SpaceFiles
  | Team
  | User
  | AddCoordinator
  | ArrivalNotice
  | AuditEntry
  | BeginMaintenance
  | ChangePassword
  | CreateAccessToken
  | CreateInvitation
  | CreateTeam
  | CreateUser
  | CreatedAccessToken
  | CreatedInvitation
  | FoundUser
  | Maintained
  | Operated
  | PatchMe
  | PatchSpace
  | PatchTeam
  | PatchUser
  | PlacementStatus
  | PutMember
  | Rebalanced
  | Recover
  | RecoveryPage
  | Revoke
  | AdmissionKey
  | CreateAdmissionKey
  | CreateCase
  | FoundCase
  | FoundMaterial
  | MoveMaterial
  | PatchCase
  | PatchCaseStatus
  | PatchMaterial
  | DeleteMaterials
  | DeletedMaterial
  | RestoreMaterials
  | Trash
  | Deletion
  | DeletionStep
  | Leftover
  | AnnotationPage
  | AnnotationVersion
  | ChangedAnnotations
  | ImportReport
  | FoundCasePage
  | FoundMaterialPage
  | Alerts
  | PatchHold
  | CreateShare
  | CreatedShare
  | Grant
  | ResultCounts
  | Provenance
  | Colleague
  | CreateNote
  | NoteNotice
  | PatchAssignment
  | Trends
  | IntakeRule
  | PlannedFiling
  | Mismatch
  | LookupMatch
  | AnnouncedCase
  | Consultation
  | CreatedConsultation
  | LoginOptions
  | BrowserLogin
  | LinkContents
  | LinkedSlides
  | ReadingLink
  | SentConsultation
  | BrowserKey
  | AttachReport
  | SelectionPage
  | AttachSource
  | Source
  | Finding
  | AnswerFindings
  | AnsweredFindings
  | ShapeAtPlace
  | ShapeCounts
  | ShapeProgress
  | SlideResult
  | CorrectedColumns
  | UndoReport
  | WebhookAddress
  | WebhookSecret;
export type Timestamp = string;
export type MaterialId = string;
export type RunId = string;
export type BatchId = string;
export type ScheduleId = string;
export type BatchState = "running" | "done" | "canceled";
export type Checks = "on" | "off";
export type ClusterId = string;
export type Missed = "skip" | "once";
export type Overlap = "skip" | "queue" | "replace";
export type TicketRight = "pixels" | "label" | "original" | "results";
export type UserId = string;
export type ArchiveState = "archiving" | "archived" | "restoring" | "restored";
export type CaseId = string;
export type Condition = "nothing" | "something" | ConditionAnyOf;
export type Content = ContentSlide | ContentUnreadable | ContentOther;
export type DeletionId = string;
export type LastingId = string;
export type Generation = number;
export type NodeId = string;
export type ReplicaState = "receiving" | "copying" | "verified" | "damaged" | "dropping";
export type SourceFileState = "present" | "missing" | "changed";
export type MaterialState = "receiving" | "ready" | "degraded" | "unavailable" | "archived" | "deleting";
export type TeamRole = "member" | "administrator";
export type TeamId = string;
export type Availability = "up" | "unreachable" | "down";
export type Lifecycle = "member" | "removed";
export type DiskState = "working" | "full" | "slow" | "failing" | "draining" | "drained" | "failed" | "unusable";
export type Kind = "process" | "wasm" | "container";
export type Scheduling = "active" | "cordoned" | "draining";
export type Split = "tiles";
export type PipelineState = "initializing" | "installing" | "ready" | "error";
export type RegistrationMode = "closed" | "invitation" | "domain" | "open";
export type RunState = "waiting" | "initializing" | "running" | "finalizing" | "paused" | "done" | "error" | "canceled";
export type Redaction = "nothing" | "label" | "identifiers";
export type SpaceRole = "dropper" | "reader" | "writer" | "manager";
export type Visibility = "private" | "public" | "anonymous";
export type SessionId = string;
export type InvitationId = string;
export type NoPlace = "no_node" | "no_room" | "no_source";
export type Operation = "cordon" | "uncordon" | "drain" | "remove";
export type FailureDomain = "zone" | "machine" | "node";
export type WaitEnd = "soon" | "later" | "by_administrator";
export type PlacementWork = PlacementWorkRepair | PlacementWorkDrain | PlacementWorkSpread;
export type Admits = "one_node" | "nodes" | "servers";
export type NumberSource = "dicom" | "metadata" | "label" | "name";
export type DefectKind =
  "no_tissue" | "blurred" | "cut_off" | "stripes" | "unreadable_tiles" | "no_pixel_size" | "pen_marks";
export type Verdict = "good" | "look";
export type CasePriority = "routine" | "urgent";
export type CaseState = "open" | "in_progress" | "closed";
export type Code =
  | "bad_request"
  | "unauthorized"
  | "token_expired"
  | "wrong_login"
  | "material_token_expired"
  | "forbidden"
  | "token_revoked"
  | "encryption_needed"
  | "final_upload"
  | "no_rights"
  | "not_found"
  | "outside_slide"
  | "no_icc_profile"
  | "method_not_allowed"
  | "too_slow"
  | "conflict"
  | "on_hold"
  | "offset_mismatch"
  | "stale_generation"
  | "wrong_cluster"
  | "wrong_address"
  | "version_gap"
  | "gone"
  | "tus_version"
  | "precondition_failed"
  | "too_large"
  | "unsupported_media_type"
  | "range_not_satisfiable"
  | "not_a_slide"
  | "unsupported_slide"
  | "damaged_slide"
  | "bad_icc_profile"
  | "hash_mismatch"
  | "refused_by_check"
  | "bad_run"
  | "locked"
  | "checksum_mismatch"
  | "head_too_large"
  | "too_many_requests"
  | "internal"
  | "not_implemented"
  | "no_leader"
  | "upload_idle"
  | "upgrading"
  | "unavailable"
  | "restoring"
  | "archive_unavailable"
  | "not_checked"
  | "not_ready"
  | "no_space"
  | "quota_exceeded";
export type DeletionKind = "files" | "overwritten" | "case" | "expired" | "first_site" | "refused";
export type EvidenceState = "failed" | "unknown" | "not_set_up" | "good";
export type AlertKind =
  | "no_leader"
  | "coordinator_down"
  | "node_down"
  | "damaged_replicas"
  | "missing_replicas"
  | "disk_usage"
  | "disk_forecast"
  | "archive_failing"
  | "upload_check_failing"
  | "identity_provider_unreachable"
  | "certificate_expiring"
  | "clock_skew"
  | "backup_too_old";
export type AlertState = "pending" | "active" | "ending";
export type S3Access = "read" | "write";
export type ShareTarget = ShareTargetSpace | ShareTargetCase | ShareTargetMaterial | "all_spaces";
export type LeftOutReason = "other_patient" | "picture" | "not_read_yet" | "not_a_slide" | "not_allowed" | "too_many";
export type ShareId = string;
export type GrantKind = "session" | "service_token" | "guest_link" | "share_link" | "s3_key";
export type IntakeSource = "accession" | "container" | "patient" | "metadata" | "label" | "name" | "folder";
export type ValueType = "text" | "number" | "truth" | "date";
export type MatchKind = "name" | "path" | "barcode" | "case" | "folder" | "start" | "attribute";
export type FindingAnswer = "same" | "new" | "ignore";
export type FindingKind =
  "question" | "unreadable" | "waiting" | "overlooked" | "ungrouped" | "deleted" | "ignored" | "left_out";

export interface AcceptInvitation {
  token: string;
}
export interface Batch {
  created_at: Timestamp;
  ended_at?: Timestamp;
  failures?: BatchFailure[];
  id: BatchId;
  name: string;
  notes?: string[];
  parameters: unknown;
  pipeline: string;
  reason?: string;
  runs: Tally;
  schedule?: ScheduleId;
  seconds_left?: number;
  skipped?: {
    [k: string]: number;
  };
  state: BatchState;
}
export interface BatchFailure {
  input: MaterialId;
  name?: string;
  reason: string;
  run: RunId;
}
export interface Tally {
  canceled: number;
  done: number;
  earlier: number;
  failed: number;
  total: number;
}
export interface Cluster {
  auth: Checks;
  bytes: number;
  coordinators: Coordinator[];
  expiry_paused?: string;
  healing: Healing;
  id: ClusterId;
  leader: number;
  materials: number;
  name: string;
  nodes: number;
  nodes_up: number;
  protocol: number;
  rebalance?: Rebalance;
  term: number;
  version: string;
}
export interface Coordinator {
  clock_offset_ms?: number;
  id: number;
  lag?: number;
  leader: boolean;
  live: boolean;
  url: string;
}
export interface Healing {
  bytes_left: number;
  bytes_per_s: number;
  copies: number;
  materials: number;
  repair_starts_at?: Timestamp;
  seconds_left?: number;
  single_copy: number;
  to_drain: number;
  unreadable: number;
  waiting: number;
}
export interface Rebalance {
  bytes_left: number;
  bytes_per_s: number;
  copies: number;
  emptiest: number;
  fullest: number;
  seconds_left?: number;
  since: Timestamp;
}
export interface CreateBatch {
  filter?: string;
  force?: boolean;
  group_size?: number;
  inputs?: MaterialId[];
  memory_mb?: number;
  name?: string;
  notify?: string[];
  notify_failures_only?: boolean;
  parameters?: {
    [k: string]: unknown;
  };
  pipeline: string;
  prefix?: string;
  priority?: number;
  space?: string;
  to?: Destination;
  together?: boolean;
  whole_names?: boolean;
}
export interface Destination {
  key: string;
  space: string;
}
export interface CreateRun {
  inputs?: MaterialId[];
  name?: string;
  notify?: string[];
  parameters?: {
    [k: string]: unknown;
  };
  parts?: number;
  pipeline: string;
  priority?: number;
  to?: Destination;
}
export interface CreateSchedule {
  after?: ScheduleId;
  batch: CreateBatch;
  cron?: string;
  missed?: Missed;
  name: string;
  on_arrival?: boolean;
  overlap?: Overlap;
}
export interface CreateToken {
  expires_in_s?: number;
  scope?: TicketRight[];
  user?: string;
}
export interface ForgottenPassword {
  user: string;
}
export interface InstallPipeline {
  layer?: Layer;
  package: MaterialId;
  space?: string;
}
export interface Layer {
  material: MaterialId;
  source_hash: string;
}
export interface LoggedIn {
  access_token: string;
  expires_in_s: number;
  refresh_expires_in_s: number;
  refresh_token: string;
  token_type: string;
  user: User;
}
export interface User {
  administrator?: boolean;
  created_at: Timestamp;
  disabled?: boolean;
  display_name?: string;
  email?: string;
  id: UserId;
  issuer?: string;
  last_active_at?: Timestamp;
  last_login_at?: Timestamp;
  name: string;
  removing_since?: Timestamp;
  service?: boolean;
}
export interface Login {
  name: string;
  password: string;
}
export interface Ticket {
  expires_at: Timestamp;
  id: string;
  scope: TicketRight[];
  token: string;
  user?: string;
}
export interface Material {
  accepted_with_one_copy?: boolean;
  archive?: ArchiveStatus;
  arrival?: Arrival;
  attached?: string[];
  awaits_second_copy?: boolean;
  blake3?: string;
  case?: CaseId;
  check?: CheckResult;
  completed_by?: MaterialId;
  condition?: Condition;
  content?: Content;
  continues?: MaterialId;
  created_at: Timestamp;
  deletion?: DeletionId;
  expires_at?: Timestamp;
  follows_place?: boolean;
  has_arrived?: boolean;
  id: MaterialId;
  identity?: LastingId;
  idle_s?: number;
  is_moved?: boolean;
  keep_until?: Timestamp;
  key?: string;
  legal_hold?: string;
  media_type: string;
  metadata?: {
    [k: string]: string;
  };
  name: string;
  origin?: Origin;
  own_hold?: Hold;
  owner?: string;
  parts?: string[];
  placed_at?: Timestamp;
  population: number;
  population_live: number;
  predecessors?: MaterialId[];
  replicas: Replica[];
  size: number;
  size_unknown?: boolean;
  source?: InSource;
  space?: string;
  state: MaterialState;
  trashed_until?: Timestamp;
  upload_url?: string;
  used_at?: Timestamp;
  view: string;
}
export interface ArchiveStatus {
  failing: boolean;
  name: string;
  percent?: number;
  state: ArchiveState;
}
export interface Arrival {
  ae_title?: string;
  path?: string;
  space?: string;
}
export interface CheckResult {
  by: string[];
  not_scanned?: string;
}
export interface ConditionAnyOf {
  any_of: string[];
}
export interface ContentSlide {
  barcode?: string;
  kind: "slide";
}
export interface ContentUnreadable {
  detail: string;
  kind: "unreadable";
  reason: string;
}
export interface ContentOther {
  kind: "other";
}
export interface Origin {
  attempt: Generation;
  run: RunId;
}
export interface Hold {
  keep_until?: Timestamp;
  legal_hold?: string;
}
export interface Replica {
  check?: string;
  generation: Generation;
  live: boolean;
  node: NodeId;
  offset?: number;
  state: ReplicaState;
  url: string;
}
export interface InSource {
  earlier?: MaterialId;
  failure?: string;
  is_only_copy: boolean;
  is_verified: boolean;
  readers: string[];
  state: SourceFileState;
}
export interface Me {
  administrator?: boolean;
  expires_at?: Timestamp;
  name: string;
  role: string;
  space?: string;
  teams?: Membership[];
  user?: User;
}
export interface Membership {
  name: string;
  role: TeamRole;
  team: TeamId;
}
export interface Node {
  availability: Availability;
  clock_offset_ms?: number;
  drain?: Drain;
  id: NodeId;
  incoming?: IncomingCopy[];
  labels: {
    [k: string]: string;
  };
  lifecycle: Lifecycle;
  lost_disks?: LostDisk[];
  maintenance_until?: Timestamp;
  name: string;
  registered_at: Timestamp;
  repair_starts_at?: Timestamp;
  replicas: number;
  report?: NodeReport;
  scheduling: Scheduling;
  seen_at?: Timestamp;
  url: string;
  version: string;
  zone?: string;
}
export interface Drain {
  bytes_left: number;
  bytes_per_s: number;
  copies: number;
  runs: number;
  seconds_left?: number;
  uploads: number;
}
export interface IncomingCopy {
  bytes_per_s: number;
  received: number;
  size: number;
}
export interface LostDisk {
  cause: string;
  folder: string;
  lost_at: Timestamp;
  serial?: string;
}
export interface NodeReport {
  cpu: number;
  damaged: number;
  disk_free: number;
  disk_full: boolean;
  disk_promised: number;
  disk_reserve: number;
  disk_total: number;
  disks: Disk[];
  load: number;
  materials: number;
  memory_free: number;
  memory_total: number;
  mended: number;
  programs?: RunCapacity;
  protocol: number;
  requests_active: number;
  runs_max?: number;
  scrub?: ScrubReport;
  stored: number;
  tiles_served: number;
  unknown_copies: number;
  uptime_s: number;
}
export interface Disk {
  damaged: number;
  damaged_at?: Timestamp;
  folder: string;
  free: number;
  id?: string;
  is_encrypted?: boolean;
  problem?: string;
  replicas: number;
  room: number;
  serial?: string;
  size: number;
  state: DiskState;
  stored: number;
  transfers: number;
}
export interface RunCapacity {
  cached: string[];
  cpus: number;
  gpu_memory_mb: number;
  gpus: number;
  kinds: Kind[];
  memory_mb: number;
  slurm: boolean;
  unconfined: boolean;
}
export interface ScrubReport {
  damaged: number;
  finished_at?: Timestamp;
  left: number;
  read: number;
  started_at: Timestamp;
}
export interface PageOfMaterial {
  items: Material[];
  next_cursor?: string;
}
export interface PatchSchedule {
  enabled?: boolean;
}
export interface Pipeline {
  built_in: boolean;
  created_at?: Timestamp;
  description: string;
  form: unknown;
  id: string;
  manifest?: Manifest;
  name: string;
  package?: MaterialId;
  progress: number;
  reason?: string;
  state: PipelineState;
  version: string;
}
export interface Manifest {
  api?: string;
  command: string[];
  contacts?: string[];
  cpus?: number;
  databases?: string[];
  description: string;
  documents?: string[];
  environment?: string;
  gpu_memory_mb?: number;
  gpus?: number;
  icon?: string;
  image?: string;
  input_folder?: boolean;
  inputs?: Inputs;
  kind: Kind;
  licence?: string;
  merge?: string[];
  name: string;
  network?: string[];
  outputs?: MadeFile[];
  paths?: Paths;
  resources?: Resources;
  secrets?: string[];
  split?: Split;
  tes_images?: string[];
  variables?: {
    [k: string]: string;
  };
  version: string;
}
export interface Inputs {
  max: number;
  min: number;
}
export interface MadeFile {
  file: string;
  media_type: string;
  name: string;
  optional?: boolean;
}
export interface Paths {
  databases: string;
  inputs: string;
  logs: string;
  outputs: string;
}
export interface Resources {
  cpu_s: number;
  disk_mb: number;
  files: number;
  memory_mb: number;
  processes: number;
  time_s: number;
}
export interface Refresh {
  refresh_token: string;
}
export interface Register {
  display_name?: string;
  email?: string;
  name: string;
  password: string;
  token?: string;
}
export interface RegisterByMail {
  email: string;
}
export interface Registration {
  domains?: string[];
  mode: RegistrationMode;
  password_reset?: boolean;
}
export interface ResetPassword {
  password: string;
  token: string;
}
export interface Run {
  attempt: Generation;
  attempts: number;
  batch?: BatchId;
  bytes_moved: number;
  created_at: Timestamp;
  ended_at?: Timestamp;
  id: RunId;
  inputs: MaterialId[];
  logs?: Tails;
  name: string;
  node?: NodeId;
  outputs: Output[];
  parameters: unknown;
  part_of?: RunId;
  parts?: RunId[];
  pipeline: string;
  priority: number;
  progress: Progress;
  reason?: string;
  result?: unknown;
  started_at?: Timestamp;
  state: RunState;
}
export interface Tails {
  stderr?: string;
  stdout?: string;
}
export interface Output {
  material: MaterialId;
  name: string;
}
export interface Progress {
  label: string;
  value: number;
}
export interface Schedule {
  after?: ScheduleId;
  batch: CreateBatch;
  created_at: Timestamp;
  cron: string;
  enabled: boolean;
  id: ScheduleId;
  last_batch?: BatchId;
  missed: Missed;
  name: string;
  next_at?: Timestamp;
  on_arrival?: boolean;
  overlap: Overlap;
  reason?: string;
  stopped?: string;
}
export interface SlideInfo {
  associated: Associated[];
  calibration?: SlideCalibration;
  channels?: SlideChannel[];
  corrected_mpp?: number;
  deep_zoom: string;
  height: number;
  holes?: number[][];
  icc?: IccProfile;
  id: MaterialId;
  iiif: string;
  image?: number;
  images?: SlideImage[];
  levels: Level[];
  mpp_x?: number;
  mpp_y?: number;
  name: string;
  objective_power?: number;
  properties: {
    [k: string]: string;
  };
  t?: SlideAxis;
  tiles: string;
  vendor: string;
  warnings?: string[];
  width: number;
  z?: SlideAxis;
}
export interface Associated {
  height: number;
  name: string;
  url: string;
  width: number;
}
export interface SlideCalibration {
  fat: SurfaceMask;
  glass: number[];
  mask: SurfaceMask;
  pixel_size_source: string;
  pixel_um: number[];
  warnings: string[];
}
export interface SurfaceMask {
  height: number;
  runs: number[][];
  width: number;
}
export interface SlideChannel {
  bits: number;
  color: string;
  max: number;
  min: number;
  name: string;
  shown: boolean;
}
export interface IccProfile {
  description?: string;
  size: number;
  url: string;
}
export interface SlideImage {
  height: number;
  name: string;
  width: number;
}
export interface Level {
  columns: number;
  compression: string;
  downsample: number;
  height: number;
  native: boolean;
  rows: number;
  tile_height: number;
  tile_width: number;
  width: number;
}
export interface SlideAxis {
  count: number;
  index: number;
}
export interface Space {
  acknowledges_first_copy?: boolean;
  bytes: number;
  created_at?: Timestamp;
  expires_in_s?: number;
  former_addresses?: string[];
  hide?: Redaction;
  hide_from?: {
    [k: string]: Redaction;
  };
  hold?: Hold;
  idle_expires_in_s?: number;
  materials: number;
  member_names?: {
    [k: string]: string;
  };
  members?: {
    [k: string]: SpaceRole;
  };
  name: string;
  pipelines?: PipelineLimits;
  quota_bytes?: number;
  quota_bytes_per_owner?: number;
  skips_trash?: boolean;
  visibility: Visibility;
  webhook_origin?: string;
}
export interface PipelineLimits {
  cpu_s?: number;
  cpus?: number;
  disk_mb?: number;
  gpus?: number;
  memory_mb?: number;
  processes?: number;
  time_s?: number;
}
export interface SpaceFiles {
  items: SpaceFile[];
  next_cursor?: string;
  prefixes?: string[];
}
export interface SpaceFile {
  created_at: Timestamp;
  etag: string;
  key: string;
  material: MaterialId;
  media_type: string;
  size: number;
}
export interface Team {
  created_at: Timestamp;
  id: TeamId;
  identity?: LastingId;
  members: TeamMember[];
  name: string;
}
export interface TeamMember {
  name: string;
  role: TeamRole;
  user: UserId;
}
export interface AddCoordinator {
  id: number;
  url: string;
}
export interface ArrivalNotice {
  bytes: number;
  files: number;
  notify: string[];
  prefix: string;
}
export interface AuditEntry {
  act: string;
  address?: string;
  at: Timestamp;
  by: string;
  by_name?: string;
  case?: string;
  case_name?: string;
  detail?: string;
  hash?: string;
  material?: string;
  material_name?: string;
  object?: string;
  object_name?: string;
  path?: string;
  previous?: string;
  sequence: number;
}
export interface BeginMaintenance {
  for_s: number;
}
export interface ChangePassword {
  new: string;
  old: string;
}
export interface CreateAccessToken {
  expires_in_s: number;
  label: string;
}
export interface CreateInvitation {
  email?: string;
  expires_in_s?: number;
  role?: TeamRole;
  team?: TeamId;
}
export interface CreateTeam {
  administrator?: string;
  name: string;
}
export interface CreateUser {
  administrator?: boolean;
  display_name?: string;
  email?: string;
  name: string;
  password?: string;
  service?: boolean;
}
export interface CreatedAccessToken {
  access_token: string;
  session: Session;
  token_type: string;
}
export interface Session {
  created_at: Timestamp;
  ends_at: Timestamp;
  id: SessionId;
  label?: string;
}
export interface CreatedInvitation {
  invitation: Invitation;
  token?: string;
  url?: string;
}
export interface Invitation {
  created_at: Timestamp;
  email?: string;
  ends_at: Timestamp;
  id: InvitationId;
  invited_by?: string;
  role: TeamRole;
  team?: TeamId;
  team_name?: string;
}
export interface FoundUser {
  display_name?: string;
  id: UserId;
  name: string;
}
export interface Maintained {
  danger?: string;
  dry_run: boolean;
  is_danger_lasting: boolean;
  name: string;
  node: NodeId;
  only_here: Amount;
  until?: Timestamp;
  uploads: number;
}
export interface Amount {
  bytes: number;
  copies: number;
}
export interface Operated {
  changes: boolean;
  departure?: Departure;
  dry_run: boolean;
  lifecycle: Lifecycle;
  name: string;
  node: NodeId;
  operation: Operation;
  refusal?: string;
  scheduling: Scheduling;
  warnings?: string[];
}
export interface Departure {
  held: Amount;
  only_here: Amount;
  only_here_materials: MaterialId[];
  room: number;
  seconds?: number;
  to_copy: Amount;
  unplaced: Unplaced[];
  upload_materials?: MaterialId[];
  uploads: number;
}
export interface Unplaced {
  amount: Amount;
  why: NoPlace;
}
export interface PatchMe {
  display_name?: string | null;
  email?: string | null;
  password?: string | null;
}
export interface PatchSpace {
  acknowledges_first_copy?: boolean | null;
  expires_in_s?: number | null;
  former_addresses?: string[] | null;
  hide?: Redaction | null;
  hide_from?: {
    [k: string]: Redaction;
  };
  idle_expires_in_s?: number | null;
  members?: {
    [k: string]: SpaceRole | null;
  };
  pipelines?: PipelineLimits | null;
  quota_bytes?: number | null;
  quota_bytes_per_owner?: number | null;
  skips_trash?: boolean | null;
  visibility?: Visibility | null;
  webhook?: string | null;
}
export interface PatchTeam {
  name?: string;
}
export interface PatchUser {
  administrator?: boolean | null;
  disabled?: boolean | null;
  display_name?: string | null;
  email?: string | null;
  name?: string | null;
  password?: string | null;
}
export interface PlacementStatus {
  below_default_population: number;
  disk_total: number;
  hints: string[];
  is_complete: boolean;
  losses: LossImpact[];
  misplaced: number;
  removed_back_to?: Timestamp;
  repair_room: string;
  room: number;
  summary: string;
  trash?: Trash;
  trash_bytes: number;
  unreadable: number;
  waits: PlacementWait[];
}
export interface LossImpact {
  at_risk: number;
  is_survived: boolean;
  of: FailureDomain;
  repair_lacks: number;
  stops_cluster: string[];
}
export interface Trash {
  keep_s: number;
  reaches_back_to?: Timestamp;
}
export interface PlacementWait {
  count: number;
  ends: WaitEnd;
  text: string;
  work: PlacementWork;
}
export interface PlacementWorkRepair {
  kind: "repair";
}
export interface PlacementWorkDrain {
  kind: "drain";
  node: NodeId;
}
export interface PlacementWorkSpread {
  kind: "spread";
}
export interface PutMember {
  role: TeamRole;
}
export interface Rebalanced {
  dry_run: boolean;
  evens_out: boolean;
  goes_on: boolean;
  nodes: NodeLevel[];
  seconds?: number;
  to_move: Amount;
  tolerance: number;
  waits_for: NodeId[];
}
export interface NodeLevel {
  name: string;
  node: NodeId;
  used: number;
  used_then: number;
}
export interface Recover {
  after?: MaterialId;
  delete?: MaterialId[];
}
export interface RecoveryPage {
  items: UnknownMaterial[];
  next?: MaterialId;
  silent_nodes?: NodeId[];
  unknown_copies: number;
}
export interface UnknownMaterial {
  blake3: string;
  created_at: Timestamp;
  key?: string;
  material: MaterialId;
  name: string;
  nodes: NodeId[];
  notes?: string[];
  owner?: Owner;
  recoverable: boolean;
  size: number;
  space?: string;
}
export interface Owner {
  name: string;
  space: string;
}
export interface Revoke {
  token: string;
}
export interface AdmissionKey {
  admits: Admits;
  created_at: Timestamp;
  expires_at: Timestamp;
  id: string;
  is_ended: boolean;
  key?: string;
  label?: string;
  last_admitted?: NodeId;
  secret_id: string;
}
export interface CreateAdmissionKey {
  admits?: Admits;
  expires_in_s?: number;
  label?: string;
}
export interface CreateCase {
  description?: string;
  expires_in_s?: number;
  identity?: LastingId;
  idle_expires_in_s?: number;
  name: string;
  team: TeamId;
}
export interface FoundCase {
  active_at: Timestamp;
  assignee?: FoundUser;
  case: Case;
  complete: boolean;
  creator: string;
  expected_slides?: number;
  has_notes: boolean;
  intake: {
    [k: string]: SlideIntake;
  };
  may_describe?: boolean;
  priority: CasePriority;
  progress?: CaseProgress;
  read: boolean;
  slide_count: number;
  slides: FoundMaterial[];
  state: CaseState;
}
export interface Case {
  created_at: Timestamp;
  created_by: string;
  description?: string;
  expires_in_s?: number;
  hold?: Hold;
  id: CaseId;
  identity?: LastingId;
  idle_expires_in_s?: number;
  name: string;
  team: TeamId;
}
export interface SlideIntake {
  block?: string;
  doubt?: string;
  filed_by?: NumberSource;
  folder?: string;
  mismatch: boolean;
  moves?: boolean;
  pending: boolean;
  readings: NumberReading[];
  rescan_of?: MaterialId;
  scan?: ScanReport;
  stain?: string;
}
export interface NumberReading {
  accession: string;
  block?: string;
  part?: string;
  source: NumberSource;
  stain?: string;
}
export interface ScanReport {
  accession?: string;
  codes: unknown[][];
  defects: ScanDefect[];
  verdict?: Verdict;
}
export interface ScanDefect {
  areas: number[][];
  exact_kind?: DefectKind;
  kind: DefectKind;
  text: string;
}
export interface CaseProgress {
  arrived: number;
  foreign: number;
  open_questions: number;
  rescanned: MaterialId[];
  seen: number;
  unseen: number;
  waiting: number;
}
export interface FoundMaterial {
  case_name?: string;
  material: Material;
  may_change: boolean;
}
export interface MoveMaterial {
  case?: CaseId | null;
}
export interface PatchCase {
  description?: string | null;
  expires_in_s?: number | null;
  idle_expires_in_s?: number | null;
  name?: string | null;
}
export interface PatchCaseStatus {
  read?: boolean;
  state?: CaseState;
}
export interface PatchMaterial {
  expires_in_s?: number | null;
  follows_place?: boolean;
  idle_expires_in_s?: number | null;
  name?: string | null;
  population?: number | null;
}
export interface DeleteMaterials {
  materials: MaterialId[];
}
export interface DeletedMaterial {
  deletion?: DeletionId;
  is_in_source?: boolean;
  problem?: Problem;
  results: ResultCounts;
}
export interface Problem {
  code: Code;
  detail: string;
  retry_after_s?: number;
  status: number;
  title: string;
  type: string;
  way_out: string;
}
export interface ResultCounts {
  kept: number;
  removed: number;
}
export interface RestoreMaterials {
  materials: MaterialId[];
  replace?: boolean;
}
export interface Deletion {
  at: Timestamp;
  by: string;
  bytes: number;
  case?: CaseId;
  files: number;
  gave_way: number;
  id: DeletionId;
  is_own: boolean;
  kind: DeletionKind;
  names: string[];
  places: string[];
  until: Timestamp;
}
export interface DeletionStep {
  done: number;
  next_cursor?: string;
  refused: string[];
  remarks: string[];
}
export interface Leftover {
  gives_access: boolean;
  id: string;
  text: string;
}
export interface AnnotationPage {
  items: AnnotationVersion[];
  may_change: boolean;
  more: boolean;
  version: number;
}
export interface AnnotationVersion {
  at: Timestamp;
  author: string;
  created_by: string;
  feature?: {
    [k: string]: unknown;
  };
  id: string;
  version: number;
}
export interface ChangedAnnotations {
  versions: (number | null)[];
}
export interface ImportReport {
  added: number;
  bounds_offset?: number[];
  notes: {
    [k: string]: number;
  };
  outside: number;
  preview?: number[][][];
  repaired: number;
  replaced: number;
  skipped: number;
  unchanged: number;
  versions: number[][];
}
export interface FoundCasePage {
  items: FoundCase[];
  next_cursor?: string;
  total: number;
}
export interface FoundMaterialPage {
  annotated: MaterialId[];
  intake: {
    [k: string]: SlideIntake;
  };
  items: FoundMaterial[];
  next_cursor?: string;
  notes?: string[];
  seen: MaterialId[];
  total: number;
}
export interface Alerts {
  backup_at?: Timestamp;
  evidence: Evidence[];
  items: Alert[];
  recipients: number;
}
export interface Evidence {
  remedy: string;
  seen_at?: Timestamp;
  state: EvidenceState;
  subject: string;
  summary: string;
  topic: string;
}
export interface Alert {
  kind: AlertKind;
  remedy: string;
  since: Timestamp;
  state: AlertState;
  subject: string;
  summary: string;
  topic?: string;
}
export interface PatchHold {
  keep_until?: Timestamp | null;
  legal_hold?: string | null;
}
export interface CreateShare {
  annotations?: boolean;
  attributes?: boolean;
  expires_in_s: number;
  hide?: Redaction;
  label?: string;
  pictures?: MaterialId[];
  s3?: S3Access;
  target: ShareTarget;
}
export interface ShareTargetSpace {
  space: string;
}
export interface ShareTargetCase {
  case: CaseId;
}
export interface ShareTargetMaterial {
  material: MaterialId;
}
export interface CreatedShare {
  annotations?: boolean;
  attributes?: boolean;
  contents?: LinkContents;
  created_at: Timestamp;
  created_by: string;
  expires_at: Timestamp;
  hide: Redaction;
  id: ShareId;
  label?: string;
  path?: string;
  pictures?: MaterialId[];
  s3?: S3Access;
  secret_key?: string;
  target: ShareTarget;
  used_at?: Timestamp;
}
export interface LinkContents {
  files: number;
  hide: Redaction;
  left_out: number;
  left_out_files: LeftOutFile[];
}
export interface LeftOutFile {
  material: MaterialId;
  may_include: boolean;
  name: string;
  reason: LeftOutReason;
}
export interface Grant {
  created_at: Timestamp;
  expires_at: Timestamp;
  id: string;
  kind: GrantKind;
  label?: string;
  parent: string;
  scope: string;
  suspended?: string;
  used_at?: Timestamp;
}
export interface Provenance {
  databases?: RunFile[];
  input_folder?: RunFolder;
  inputs: RunFile[];
  large_databases?: RunFolder[];
  layer?: RunFile;
  microtome_version?: string;
  package?: RunFile;
  parameters: unknown;
  pipeline: string;
}
export interface RunFile {
  blake3?: string;
  material: MaterialId;
  name: string;
}
export interface RunFolder {
  blake3: string;
  files: number;
  name: string;
}
export interface Colleague {
  display_name?: string;
  id: UserId;
  name: string;
  teams: TeamId[];
}
export interface CreateNote {
  annotation?: string;
  text: string;
  to?: string;
}
export interface NoteNotice {
  name: string;
  note: Note;
  on: string;
}
export interface Note {
  annotation?: string;
  at: Timestamp;
  by: string;
  number: number;
  signature: string;
  text: string;
  to?: FoundUser;
}
export interface PatchAssignment {
  assignee?: string | null;
  expected_slides?: number | null;
  priority?: CasePriority | null;
}
export interface Trends {
  activity: ActivityHour[];
  full_at?: Timestamp;
  room: RoomSample[];
}
export interface ActivityHour {
  at: Timestamp;
  runs: number;
  tiles: number;
  uploads: number;
}
export interface RoomSample {
  at: Timestamp;
  bytes: number;
}
export interface IntakeRule {
  barcodes?: BarcodeExample[];
  examples: NameExample[];
  from_administrators?: boolean;
  from_members: boolean;
  ignored_sources?: IntakeSource[];
  notify: string[];
  spaces: string[];
}
export interface BarcodeExample {
  accession: string;
  text: string;
}
export interface NameExample {
  accession: string;
  block?: string;
  part?: string;
  stain?: string;
  text: string;
}
export interface PlannedFiling {
  accession?: string;
  block?: string;
  creates_case: boolean;
  doubt?: string;
  folder?: string;
  is_filed: boolean;
  material: MaterialId;
  moves?: boolean;
  name: string;
  readings: NumberReading[];
  stain?: string;
}
export interface Mismatch {
  name: string;
  reading: NumberReading;
}
export interface LookupMatch {
  accession: string;
  case: CaseId;
  slides: MaterialId[];
  team_name: string;
}
export interface AnnouncedCase {
  announced?: Announcement;
  arrived: MaterialId[];
  case: CaseId;
  missing: AnnouncedSlide[];
}
export interface Announcement {
  accession: string;
  patient_id?: string;
  slides: AnnouncedSlide[];
}
export interface AnnouncedSlide {
  barcode: string;
  block?: string;
  part?: string;
  stain?: string;
}
export interface Consultation {
  annotates: boolean;
  downloads: boolean;
  expires_at: Timestamp;
  left_out?: number;
  missing?: number;
  name: string;
  opinions?: string[];
  question?: string;
  slides: ConsultedSlide[];
}
export interface ConsultedSlide {
  block?: string;
  id: MaterialId;
  name: string;
  rescanned?: boolean;
  stain?: string;
}
export interface CreatedConsultation {
  contents?: LinkContents;
  expires_at: Timestamp;
  id: ShareId;
  path: string;
}
export interface LoginOptions {
  idle_s?: number;
  page_url?: string;
  passwords: boolean;
  provider?: string;
}
export interface BrowserLogin {
  state: string;
  url: string;
  verifier: string;
}
export interface LinkedSlides {
  annotations: boolean;
  items: LinkedSlide[];
  left_out?: number;
  next_cursor?: string;
}
export interface LinkedSlide {
  id: MaterialId;
  path: string;
}
export interface ReadingLink {
  hide: Redaction;
  key: string;
  may_upload: boolean;
  slide?: MaterialId;
  space: string;
}
export interface SentConsultation {
  answered: boolean;
  expires_at: Timestamp;
  guest: string;
  question?: string;
  sender: string;
}
export interface BrowserKey {
  key: string;
}
export interface AttachReport {
  ambiguous: Findings;
  attribute?: string;
  by: string;
  changes: AttributeChanges;
  columns: string[];
  descriptions: ColumnDescription[];
  header_row: number;
  match: MatchKind;
  matched: Findings;
  notes: string[];
  overwritten: OverwrittenColumn[];
  sheet: string;
  slides_without_row: Findings;
  stored: boolean;
  unmatched: Findings;
}
export interface Findings {
  count: number;
  first: string[];
}
export interface AttributeChanges {
  changed: number;
  refused: Findings;
  removed_values: number;
  replaced_values: number;
  unchanged: number;
}
export interface ColumnDescription {
  is_chosen: boolean;
  is_percent: boolean;
  is_whole: boolean;
  missing: string[];
  name: string;
  type: ValueType;
  words: string[];
}
export interface OverwrittenColumn {
  examples: string[];
  name: string;
  removed: number;
  replaced: number;
}
export interface SelectionPage {
  brief?: BriefFile[];
  columns: string[];
  descriptions?: ColumnDescription[];
  folder_count: number;
  folders: {
    [k: string]: number;
  };
  items: SelectionRow[];
  may_analyse?: boolean;
  may_upload?: boolean;
  next_cursor?: string;
  notes: string[];
  offset: number;
  points?: PlotPoint[];
  result_columns?: string[];
  slides: number;
  total: number;
  values?: ColumnValues;
}
export interface BriefFile {
  case?: CaseId;
  id: MaterialId;
  is_result?: boolean;
  key?: string;
  space?: string;
}
export interface SelectionRow {
  cells: {
    [k: string]: string;
  };
  defects?: DefectKind[];
  material: Material;
  may_change?: boolean;
}
export interface PlotPoint {
  material: MaterialId;
  path: string;
  x: string;
  x_number?: number;
  y: number;
}
export interface ColumnValues {
  counts: ValueCount[];
  distinct: number;
  empty: number;
  greatest?: number;
  least?: number;
  numbers: number;
}
export interface ValueCount {
  files: number;
  value: string;
}
export interface AttachSource {
  exclude?: string[];
  follow_links?: boolean;
  location: string;
  nodes?: NodeId[];
  population?: number;
  scan_every_s?: number;
  verify_every_s?: number;
}
export interface Source {
  exclude?: string[];
  failed_reads: ScannedFiles;
  follows_links: boolean;
  is_detached: boolean;
  last_changes?: SourceScan;
  last_scan?: SourceScan;
  location: string;
  population: number;
  problem?: string;
  questions: ScannedFiles;
  readers: NodeId[];
  requested_scan: number;
  space: string;
  totals: SourceTotals;
}
export interface ScannedFiles {
  count: number;
  examples: string[];
}
export interface SourceScan {
  annotation_files?: ScannedFiles;
  changed: ScannedFiles;
  ended_at?: Timestamp;
  failure?: string;
  left_out: ScannedFiles;
  missing: ScannedFiles;
  moved: ScannedFiles;
  new: ScannedFiles;
  overlooked?: ScannedFiles;
  request: number;
  returned: ScannedFiles;
  took_ms: number;
  ungrouped: ScannedFiles;
  unreadable: ScannedFiles;
  waiting: ScannedFiles;
}
export interface SourceTotals {
  bytes: number;
  files: number;
  offline: number;
  only_in_source: number;
  unverified: number;
  unverified_bytes: number;
}
export interface Finding {
  answers: FindingAnswer[];
  earlier?: MaterialId;
  id: string;
  kind: FindingKind;
  material?: MaterialId;
  path: string;
  reason: string;
}
export interface AnswerFindings {
  answer: FindingAnswer;
  ids: string[];
}
export interface AnsweredFindings {
  answered: number;
  refused: {
    [k: string]: string;
  };
}
export interface ShapeAtPlace {
  shape?: ShapeDetails;
}
export interface ShapeDetails {
  class: number;
  has_all_measurements: boolean;
  measurements: string[][];
  paths: number[][][];
}
export interface ShapeCounts {
  classes: ShapeClass[];
  left_out: number;
  shapes: number;
}
export interface ShapeClass {
  colour?: number[];
  name: string;
  shapes: number;
}
export interface ShapeProgress {
  percent: number;
}
export interface SlideResult {
  analysis: string;
  outdated: string[];
  run: Run;
}
export interface CorrectedColumns {
  descriptions: ColumnDescription[];
  notes: string[];
}
export interface UndoReport {
  attached_at: Timestamp;
  files: number;
  notes: string[];
  overwritten: OverwrittenColumn[];
  stored: boolean;
}
export interface WebhookAddress {
  url: string;
}
export interface WebhookSecret {
  secret: string;
}
