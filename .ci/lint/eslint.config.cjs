// ESLint's rules. `.ci/lint/scripts` decides which files are checked.
// This file is CommonJS, because only `require` finds the packages that `.ci/tool` names in NODE_PATH.

const js = require("@eslint/js");
const globals = require("globals");
const typescript = require("typescript-eslint");

const WEB = "api-server/shop/web/**";
const SERVICE_WORKERS = "api-server/shop/web/**/{sw,service-worker}.{js,ts}";
const WORKERS = "api-server/shop/web/**/{worker,*-worker}.{js,ts}";

module.exports = [
  // ESLint would not check a script without an extension otherwise.
  { files: ["**/!(*.*)"] },
  js.configs.recommended,
  ...typescript.configs.recommended.map((config) => ({ ...config, files: ["**/*.{ts,mts,cts,tsx}"] })),
  { ignores: [WEB], languageOptions: { globals: globals.node } },
  { files: [WEB], ignores: [WORKERS, SERVICE_WORKERS], languageOptions: { globals: globals.browser } },
  { files: [WORKERS], languageOptions: { globals: globals.worker } },
  { files: [SERVICE_WORKERS], languageOptions: { globals: globals.serviceworker } },
];
