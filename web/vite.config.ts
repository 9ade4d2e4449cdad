import { gzipSync } from "node:zlib";
import { defineConfig, type Plugin } from "vite";

/** Emits a gzipped copy of each text file, which the server sends to browsers that accept it. */
function compressed(): Plugin {
  return {
    name: "microtome-compressed",
    apply: "build",
    generateBundle: {
      order: "post",
      handler(_, bundle) {
        for (const output of Object.values(bundle)) {
          const text = output.type === "chunk" ? output.code : output.source;
          if (!/\.(js|css|html|svg)$/.test(output.fileName)) continue;
          this.emitFile({ type: "asset", fileName: `${output.fileName}.gz`, source: gzipSync(text, { level: 9 }) });
        }
      },
    },
  };
}

export default defineConfig({
  // The server puts its base path in place of this.
  base: "./",
  build: {
    target: "es2022",
    modulePreload: { polyfill: false },
    chunkSizeWarningLimit: 1000,
    rolldownOptions: {
      input: { index: "index.html", service_worker: "app/service_worker.ts" },
      // A service worker's URL must not change, and only covers its own folder.
      output: {
        entryFileNames: ({ name }) => (name === "service_worker" ? "[name].js" : "assets/[name]-[hash].js"),
        // What every visit needs stays in one file, which compresses better than its pieces.
        codeSplitting: { groups: [{ name: "page", tags: ["$initial"], test: (id) => !id.includes("service_worker") }] },
      },
    },
  },
  resolve: { alias: [{ find: /^fflate$/, replacement: "/app/studies/zip_without_workers.ts" }] },
  plugins: [compressed()],
  // `npm run dev` serves the working tree and proxies the API to a running cluster.
  server: { proxy: { "/v1": process.env["MICROTOME_SERVER"] ?? "http://127.0.0.1:7400" } },
});
