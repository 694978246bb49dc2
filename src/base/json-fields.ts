/**
 * Reads a JSON object field by field. The caller requests each field by name and type. A format that forbids unknown
 * fields also calls `end`.
 */

import { isJsonObject } from './files/json-file.js';

/** A JSON value has the wrong shape. The caller adds the file and the offset. */
export class ShapeError extends Error {
  override readonly name = 'ShapeError';
  /** The name of the field that is missing or invalid, if the error concerns one. */
  field: string | undefined;
}

export function fail(message: string, field?: string): never {
  throw Object.assign(new ShapeError(message), { field });
}

/** @throws ShapeError when `json` is no plain object. `what` names it in messages. */
export function fieldsOf(json: unknown, what: string): Fields {
  if (!isJsonObject(json)) fail(`${what} is not an object`);
  return new Fields(new Map(Object.entries(json)), what);
}

export class Fields {
  readonly #values: Map<string, unknown>;
  readonly #what: string;

  constructor(values: Map<string, unknown>, what: string) {
    this.#values = values;
    this.#what = what;
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  any(name: string): unknown {
    if (!this.#values.has(name)) fail(`${this.#what} lacks "${name}"`, name);
    const value = this.#values.get(name);
    this.#values.delete(name);
    return value;
  }

  /** An integer in [min, max]. */
  number(name: string, min = 0, max = Number.MAX_SAFE_INTEGER): number {
    const value = this.any(name);
    if (typeof value !== 'number' || !Number.isInteger(value)) {
      return fail(`"${name}" is not an integer`, name);
    }
    if (value < min || value > max) fail(`"${name}" is out of range`, name);
    return value;
  }

  string(name: string): string {
    const value = this.any(name);
    return typeof value === 'string' ? value : fail(`"${name}" is not a string`, name);
  }

  /** A string that matches the pattern. `what` names such a string in messages. */
  matching(name: string, pattern: RegExp, what: string): string {
    const value = this.string(name);
    return pattern.test(value) ? value : fail(`"${name}" is not ${what}`, name);
  }

  /** 16 lower-case hexadecimal digits. */
  identity(name: string): string {
    return this.matching(name, /^[0-9a-f]{16}$/, 'an identity');
  }

  /** Canonical base64 only. */
  base64(name: string): Uint8Array {
    const value = this.string(name);
    const buffer = Buffer.from(value, 'base64');
    if (buffer.toString('base64') !== value) fail(`"${name}" is not base64`, name);
    return new Uint8Array(buffer);
  }

  /** true or false. */
  boolean(name: string): boolean {
    const value = this.any(name);
    if (typeof value !== 'boolean') return fail(`${name} is not a boolean`, name);
    return value;
  }

  /** True when present; then it must be `true`. */
  flag(name: string): boolean {
    if (!this.#values.has(name)) return false;
    if (this.any(name) !== true) fail(`"${name}" is not true`, name);
    return true;
  }

  list<Item>(name: string, decode: (json: unknown) => Item): Item[] {
    const value = this.any(name);
    return Array.isArray(value) ? value.map((item) => decode(item)) : fail(`"${name}" is not a list`, name);
  }

  /** @throws ShapeError when a field was not asked for. */
  end(): void {
    for (const name of this.#values.keys()) fail(`${this.#what} has an unknown field "${name.slice(0, 40)}"`);
  }
}
