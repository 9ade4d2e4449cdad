// A case's slides by block, with what is unseen, missing or rescanned.

import { consulted } from "../../api/consultation.ts";
import type { AnnouncedCase, AnnouncedSlide } from "../../api/generated.ts";
import { lifetimeText, materialState } from "../../files/material_state.ts";
import { Preview } from "../../files/preview.tsx";
import { dotted, plural } from "../../format.ts";
import { IntakeChips } from "../../intake/filing.tsx";
import { isAdministrator } from "../../live/identity.ts";
import { api, isGuest, openCase, store } from "../../services.ts";
import { type Child, Chip, ProgressBar } from "../../ui/controls.tsx";
import { useLoad } from "../../ui/hooks.ts";
import { fileName, namesHidden } from "../../ui/privacy.ts";
import { PANES_MAX } from "../../view_address.ts";
import { missingCount } from "../unfinished_work.ts";
import { compareBlocks, nameSaysMore, type TraySlide, trayLabel } from "./tray_slides.ts";

interface TrayProps {
  slides: TraySlide[];
  /** Rows are shown beside an open slide. */
  layout: "grid" | "rows";
  /** The buttons on a slide's card. */
  controls: (slide: TraySlide) => Child;
}

export function Tray({ slides, layout, controls }: TrayProps): Child {
  const missing = useMissingSlides();
  const beingChecked = slides.filter(({ intake }) => intake?.pending).length;
  const notArrived = openCase.found ? missingCount(openCase.found) - beingChecked : (consulted.value?.missing ?? 0);
  const blocks = [...new Set([...slides, ...missing].map(({ block }) => block))].sort(compareBlocks);
  const section = (block: string): Child => {
    const own = slides.filter((slide) => slide.block === block);
    const isAmbiguous = (slide: TraySlide): boolean =>
      own.some((other) => other !== slide && other.stain === slide.stain);
    return (
      <div key={block} class="tray-block">
        <div class="tray-head">
          <h2>{block ? `Block ${block}` : blocks.length > 1 ? "Other slides" : "Slides"}</h2>
          {block && sideBySide(block, own)}
        </div>
        <div class={`file-${layout}`}>
          {own.map((slide) => (
            <div key={slide.material.id} class="file-card">
              <TrayCard
                slide={slide}
                layout={layout}
                showsName={layout === "grid" || nameSaysMore(slide) || isAmbiguous(slide)}
              />
              {controls(slide)}
            </div>
          ))}
          {missing
            .filter((slide) => slide.block === block)
            .map(({ stain, barcode }) => (
              <p key={barcode + stain} class="tray-gap">
                {block} {stain} {!namesHidden.value && `(${barcode})`} <Chip tone="warn" text="Not arrived" />
              </p>
            ))}
        </div>
      </div>
    );
  };
  return (
    <div class={`tray in-${layout}`}>
      {blocks.map(section)}
      {notArrived > missing.length && (
        <p class="tray-gap">
          {plural(notArrived - missing.length, "slide")} <Chip tone="warn" text="Not arrived" />
        </p>
      )}
    </div>
  );
}

/** Those that an information system has announced. */
function useMissingSlides(): (AnnouncedSlide & { block: string })[] {
  const { found } = openCase;
  const { last } = useLoad(
    () => (found?.expected_slides ? api.get<AnnouncedCase>(`/v1/cases/${found.case.id}/announcement`) : undefined),
    [found],
  );
  if (!last || last.case !== found?.case.id) return [];
  return last.missing.map((slide) => ({ ...slide, block: blockOf(slide).toUpperCase() }));
}

function blockOf({ part = "", block = "" }: AnnouncedSlide): string {
  if (/^\d+ \d+$/.test(`${part} ${block}`)) return `${part}.${block}`;
  return block.startsWith(part) ? block : part + block;
}

/** A block with more slides than the screen takes gets several links, each with its first slide. */
function sideBySide(block: string, slides: TraySlide[]): Child[] {
  const [first, ...others] = slides.filter(({ isRescanned, intake }) => !isRescanned && !intake?.mismatch);
  const links: Child[] = [];
  for (let at = 0; at < others.length; at += PANES_MAX) {
    const compared = others.slice(at, at + PANES_MAX);
    const text =
      others.length > PANES_MAX
        ? `Beside ${compared.map(({ stain, name }) => stain || name).join(", ")}`
        : "Side by side";
    links.push(
      <a
        href={`/view/${first?.material.id}#${compared.map(({ material }) => `with=${material.id}`).join("&")}`}
        aria-label={`${text}: ${block}`}
      >
        {text}
      </a>,
    );
  }
  return links;
}

function reveal(card: HTMLElement | null): void {
  card?.scrollIntoView({ block: "nearest" });
}

function TrayCard({
  slide,
  layout,
  showsName,
}: {
  slide: TraySlide;
  layout: TrayProps["layout"];
  showsName: boolean;
}): Child {
  const { material, name } = slide;
  const isOpen = material.id === store.state.openId;
  const label = trayLabel(slide);
  const state = isGuest ? undefined : materialState(material, layout === "grid" && isAdministrator());
  const showsLabel = (layout === "grid" || isOpen) && material.content?.kind === "slide" && !namesHidden.value;
  return (
    <a
      ref={isOpen ? reveal : null}
      class="card"
      href={`/view/${material.id}`}
      title={isGuest ? undefined : fileName(material)}
      data-open={material.id}
      aria-current={isOpen ? "page" : undefined}
    >
      <span class="card-pictures">
        {showsLabel && <Preview material={material} kind="label" />}
        <Preview material={material} />
      </span>
      <span class="card-text">
        <span class="card-name">{label}</span>
        <span class="card-meta">
          {dotted(showsName && label !== name && name, layout === "grid" && lifetimeText(material, namesHidden.value))}
        </span>
        <span class="card-chips">
          <Chip tone="stain" text={!slide.block && !isGuest && slide.stain} />
          {slide.isRescanned ? (
            <Chip text="Has a rescan" />
          ) : (
            <Chip tone={slide.isSeen ? "" : "busy"} text={slide.isSeen ? "Seen" : "Unseen"} />
          )}
          {state && <Chip tone={state.tone} text={state.text} />}
          <Chip text={slide.intake?.pending && material.content && "Being checked"} />
          <IntakeChips intake={slide.intake} />
          <Chip text={slide.isAnnotated && "Annotated"} />
        </span>
        <ProgressBar value={state?.progress} />
      </span>
    </a>
  );
}
