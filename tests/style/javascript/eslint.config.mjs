// The linter's rules for the JavaScript client and the dashboard. check.py copies both here.
import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  { rules: { "max-len": ["error", 100], "no-var": "error" } },
  { files: ["clients/**"], languageOptions: { globals: globals.nodeBuiltin } },
  {
    files: ["ui/**"],
    languageOptions: { globals: globals.browser },
    rules: {
      "eqeqeq": "error",
      "prefer-const": "error",
      // Keys and values must stay text.
      "no-restricted-properties": [
        "error",
        ...["innerHTML", "outerHTML", "insertAdjacentHTML"].map((property) => ({ property })),
      ],
      "no-restricted-syntax": ["error", {
        selector: "ImportDefaultSpecifier, ImportNamespaceSpecifier",
        message: "The server joins the modules, so import each name as it is.",
      }],
    },
  },
];
