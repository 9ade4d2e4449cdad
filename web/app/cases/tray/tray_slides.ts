// The slides of a case as they lie on its tray, for its team and for a guest.

import { consulted } from "../../api/consultation.ts";
import type { Consultation, FoundCase, FoundMaterial, SlideIntake } from "../../api/generated.ts";
import { guestMaterial } from "../../api/guest_slides.ts";
import { NEEDS_A_CASE, type SearchPage } from "../../api/search.ts";
import type { Material } from "../../api/types.ts";
import { COLLATOR, inNaturalOrder } from "../../files/slide_names.ts";
import { dotted } from "../../format.ts";
import { api, isGuest, openCase } from "../../services.ts";
import { follow } from "../../ui/hooks.ts";
import { fileName, namesHidden } from "../../ui/privacy.ts";
import { seenByGuest } from "../seen_slides.ts";

export interface TraySlide {
  material: Material;
  intake: SlideIntake | undefined;
  /** Empty if it is not known, like the stain. */
  block: string;
  stain: string;
  /** What tells it from the others if block and stain do not. */
  name: string;
  isSeen: boolean;
  isAnnotated: boolean;
  /** Whether the case has a later scan of it. */
  isRescanned: boolean;
}

/** The server gives only stains that identify nobody. Any other word may be a name. */
export function stainOf({ metadata = {} }: Material, intake: SlideIntake | undefined): string {
  if (intake?.stain || namesHidden.value) return intake?.stain ?? "";
  const stated = Object.entries(metadata)
    .find(([key]) => key.toLowerCase() === "stain")?.[1]
    ?.trim();
  return stated || (intake?.readings.find(({ stain }) => stain)?.stain ?? "");
}

/** Such as "A1 H&E". */
export function trayLabel({ block, stain, name }: TraySlide): string {
  return block && stain ? `${block} ${stain}` : name;
}

/** Whether the name has more than block and stain, such as "deeper" or "L2". */
export function nameSaysMore(slide: TraySlide): boolean {
  const letters = (text: string): string => text.toLowerCase().replace(/\.[a-z.]+$|[^\p{L}\p{N}]/gu, "");
  return !isGuest && letters(slide.name) !== letters(trayLabel(slide));
}

/** Without `page`, only the first slides, which the search for cases gives. */
export function trayOf(found: FoundCase, page?: SearchPage<FoundMaterial>): TraySlide[] {
  return inTrayOrder(
    inNaturalOrder(page?.items ?? found.slides).map(({ material }) => {
      const intake = (page ?? found).intake?.[material.id];
      return {
        material,
        intake,
        block: intake?.block ?? "",
        stain: stainOf(material, intake),
        name: withoutNumber(fileName(material), found.case.name),
        isSeen: page?.seen?.includes(material.id) ?? false,
        isAnnotated: page?.annotated?.includes(material.id) ?? false,
        isRescanned: found.progress?.rescanned.includes(material.id) ?? false,
      };
    }),
  );
}

function trayOfGuest({ slides }: Consultation): TraySlide[] {
  const seen = seenByGuest();
  const tray = inTrayOrder(
    slides.map(({ id, block = "", stain = "", rescanned = false }) => ({
      material: guestMaterial(api, id),
      intake: { mismatch: false, pending: false, readings: [] },
      block,
      stain,
      name: "",
      isSeen: seen.includes(id),
      isAnnotated: false,
      isRescanned: rescanned,
    })),
  );
  return tray.map((slide, at) => ({ ...slide, name: dotted(`Slide ${at + 1}`, !slide.block && slide.stain) }));
}

/** Undefined outside a case, and in "Needs a case", whose slides belong to any patients. A calling component follows it. */
export function openTray(): TraySlide[] | undefined {
  if (consulted.value) return trayOfGuest(consulted.value);
  follow(openCase.summary);
  follow(openCase.slides);
  const { found, slides } = openCase;
  if (!found || !slides.page || found.case.name === NEEDS_A_CASE) return undefined;
  return trayOf(found, slides.page);
}

export function compareBlocks(one: string, other: string): number {
  return Number(!one) - Number(!other) || COLLATOR.compare(one, other);
}

function inTrayOrder(slides: TraySlide[]): TraySlide[] {
  const rank = ({ isRescanned, stain, block }: TraySlide): number =>
    isRescanned ? 2 : Number(!block || stain !== "H&E");
  return slides.sort((one, other) => compareBlocks(one.block, other.block) || rank(one) - rank(other));
}

function withoutNumber(name: string, number: string): string {
  if (!name.toLowerCase().startsWith(number.toLowerCase())) return name;
  return /^[ _-]+(.+)/.exec(name.slice(number.length))?.[1] ?? name;
}
