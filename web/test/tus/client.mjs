// Uploads with unmodified tus-js-client and prints the upload URL last. Arguments: state file, endpoint, file, mode.
// Modes: "whole" (one request), "pieces" (8 MiB chunks), "at-once" (data in the creation request), "stream" (deferred
// length), "parallel" (three parts), "break" and "break-parallel" (stop at 40 %), "resume" and "resume-parallel".

import { createReadStream, statSync } from "node:fs";
import { PassThrough } from "node:stream";
import { FileUrlStorage, Upload } from "tus-js-client";

const [memory, endpoint, file, way] = process.argv.slice(2);
const size = statSync(file).size;
const parallel = way.endsWith("parallel");

function end(error) {
  if (error) console.error(error.message);
  else console.log(upload.url);
  process.exitCode = error ? 1 : 0;
}

// PassThrough hides that the stream comes from a file.
const source = way === "stream" ? createReadStream(file).pipe(new PassThrough()) : createReadStream(file);
const upload = new Upload(source, {
  endpoint,
  // For parallel uploads, the client determines the length itself.
  ...(parallel ? { parallelUploads: 3 } : way === "stream" ? { uploadLengthDeferred: true } : { uploadSize: size }),
  metadata: { filename: "Präparat 7.svs", filetype: "image/tiff" },
  chunkSize: ["pieces", "stream"].includes(way) ? 8 << 20 : Infinity,
  uploadDataDuringCreation: way === "at-once",
  urlStorage: new FileUrlStorage(memory),
  removeFingerprintOnSuccess: true,
  retryDelays: [0, 200, 500, 1000, 2000, 3000],
  onProgress(sent) {
    // Exit without cleanup, as if killed.
    if (!way.startsWith("break") || sent < 0.4 * size) return;
    end();
    process.exit();
  },
  onSuccess: () => end(),
  onError: end,
});
const former = await upload.findPreviousUploads();
if (way.startsWith("resume")) upload.resumeFromPreviousUpload(former[0]);
upload.start();
