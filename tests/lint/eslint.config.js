import js from '@eslint/js';
import globals from 'globals';

export default [
  js.configs.recommended,
  { rules: { eqeqeq: ['error', 'always', { null: 'ignore' }], 'no-eval': 'error', 'no-var': 'error', 'prefer-const': 'error' } },
  // The browser tests run in Node.js, and pass functions to the page.
  { files: ['broker/**', 'tests/browser/**'], languageOptions: { globals: globals.browser } },
  { ignores: ['broker/**'], languageOptions: { globals: globals.node } },
  { files: ['broker/docs/**'], languageOptions: { globals: globals.node } },
];
