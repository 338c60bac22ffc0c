import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  {
    languageOptions: {
      sourceType: "script",
      // The build writes the table of states.
      globals: {...globals.browser, SERVICE_STATES: "readonly"},
    },
    rules: {
      "eqeqeq": ["error", "always", {null: "ignore"}],
      "no-var": "error",
      "prefer-const": ["error", {destructuring: "all"}],
      // Keys and values are untrusted text, and must never become code.
      "no-eval": "error",
      "no-implied-eval": "error",
      "no-new-func": "error",
      "no-restricted-properties": ["error",
        {property: "innerHTML"}, {property: "outerHTML"}, {property: "insertAdjacentHTML"}],
    },
  },
];
