// `npm run api-types`: regenerates the API types with the binary in $MICROTOME_BIN, or ../target/debug/microtome.

import { writeFileSync } from "node:fs";
import { GENERATED_FILE, generate } from "./generate.ts";

writeFileSync(GENERATED_FILE, await generate());
