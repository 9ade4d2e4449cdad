// Prints the licences for a program without the web page.

import { crates } from "./crates.mjs";
import { licenceTexts } from "./licence_texts.mjs";

process.stdout.write(licenceTexts(crates()));
