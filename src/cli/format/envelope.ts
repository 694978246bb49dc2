/** The schema version of the JSON envelope, and the detection of --json in code that runs before flags are parsed. */

import { parseBoolean } from '../../base/text/boolean-text.js';

/** Increase it when the shape of the envelope or of any `data` changes. */
export const JSON_SCHEMA = 2;

/** Flags that every command has. They take no value. */
export const GLOBAL_FLAGS: ReadonlySet<string> = new Set(['--json', '--quiet', '--no-color']);

/** True if --json or its variable requests JSON output. */
export function isJsonRequested(argv: readonly string[]): boolean {
  return argv.includes('--json') || isTruthy(process.env['NOKV_JSON']);
}

/** True if `text`, the value of a boolean variable, turns its flag on. */
export function isTruthy(text: string | undefined): boolean {
  return parseBoolean(text) === true;
}
