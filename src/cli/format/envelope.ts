/** What every JSON document says of itself, and what flags ask for where no command has parsed them. */
import { parseBoolean } from '../../base/boolean-text.js';

/** Grows when the shape of any `data` or of the envelope changes. */
export const JSON_SCHEMA = 1;

/** Flags that every command has. They take no value. */
export const GLOBAL_FLAGS: ReadonlySet<string> = new Set(['--json', '--quiet', '--no-color']);

/** By --json, as by its variable. */
export function isJsonAsked(argv: readonly string[]): boolean {
  return argv.includes('--json') || isTruthy(process.env['NOKV_JSON']);
}

/** True if `text`, the value of a boolean variable, turns its flag on. */
export function isTruthy(text: string | undefined): boolean {
  return parseBoolean(text) === true;
}
