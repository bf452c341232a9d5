// @ts-check
"use strict";

const js = require("@eslint/js");

module.exports = [
  js.configs.recommended,
  {
    languageOptions: { sourceType: "commonjs" },
    rules: {
      eqeqeq: "error",
      // tsc reports undefined names, and knows the globals of Node.js.
      "no-undef": "off",
      "no-var": "error",
      "prefer-const": "error",
      strict: "error",
    },
  },
  { files: ["**/*.mjs"], languageOptions: { sourceType: "module" } },
];
