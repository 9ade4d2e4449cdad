// Words for people who read slides, in place of the API's messages for programmers.

import type { Problem } from "../api/problem.ts";

export interface Explanation {
  title: string;
  remedy: string;
}

/** Explains why a slide cannot be opened. Returns undefined if the problem's own text is to be shown. */
export function explainProblem({ code, detail }: Problem): Explanation | undefined {
  if (code === "forbidden") {
    return { title: "You may not see this slide", remedy: "Ask the person who uploaded it, or the team's administrator." };
  }
  if (code === "not_found" || code === "gone") {
    return {
      title: "This slide does not exist any more, or the link is incomplete",
      remedy: "Check the link with the person who sent it. If it was deleted, it may still be in the trash.",
    };
  }
  if (code !== "not_a_slide" && code !== "damaged_slide") return undefined;
  const remedy = "Copy it from the scanner again.";
  if (/(outside|end of) the file|truncated/.test(detail)) return { title: "The file is cut short", remedy };
  if (code === "damaged_slide") return { title: "The file is damaged", remedy };
  return { title: "This is not a slide file", remedy: "It is stored, and you can download it." };
}
