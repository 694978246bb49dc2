/** Computes the new value of a row, for the trial and for the steps of an upgrade. */

import { NokvError, SchemaError } from '../../../base/errors.js';
import { VALUE_BYTES_MAX } from '../../../base/limits.js';
import { isError, isPromiseLike } from '../../../base/realms.js';
import type { ByteRow } from '../../queries/row-source.js';
import { CollectionKeys } from '../collection-keys.js';
import type { RowForm } from '../format/definition.js';
import { indexedValue } from '../format/entries.js';
import { MOVING_ROWS, RowKey } from '../format/row-key.js';
import { keyDetail } from '../format/row-layout.js';
import { versionOf } from '../format/row-version.js';
import type { IndexHost } from '../host.js';
import { encodedRow } from '../schema/encoded-row.js';
import { upgradedOutput } from '../schema/upgraded-output.js';
import type { AnyDefineOptions, UpgradeFunction } from '../types.js';

export class RowUpgrader {
  /** The collection in its new form, with the schema of the program. */
  readonly keys: CollectionKeys;
  /** A sentence for hints, which says what the collection is left with if the upgrade stops. */
  readonly #state: string;
  readonly #from: number;
  readonly #functions: UpgradeFunction[] = [];
  readonly #key: RowKey | undefined;
  /** The last error that `#key` has raised. */
  #keyRefusal: NokvError | undefined;

  /**
   * `from` is the lowest version that a row may have, and `form` has the version of the program.
   * @throws NokvError NOKV_INVALID if the program lacks a function between the version `from` and that of `form`
   */
  constructor(host: IndexHost, name: string, from: number, form: RowForm, options: AnyDefineOptions, state: string) {
    const version = versionOf(form);
    for (let next = from + 1; next <= version; next++) {
      const fn = options.upgrade?.[next];
      if (fn === undefined) {
        const what = `Cannot upgrade collection "${name}" from version ${from}`;
        throw new NokvError('NOKV_INVALID', `${what}: upgrade has no function for version ${next}`, {
          details: { collection: name, option: 'upgrade', version: next },
          hint: `${state} Add the function, and call define again. If rows need no change, pass { ${next}: (row) => row }`,
        });
      }
      this.#functions.push(fn);
    }
    this.keys = new CollectionKeys(host, name, form, options.schema);
    this.#state = state;
    this.#from = from;
    this.#key = form.key === undefined ? undefined : new RowKey(this.keys, form.key);
  }

  /**
   * Returns the new stored value of a row that has `version`.
   * @throws the error of a function, of the schema, of the encoding or of the key
   */
  valueOf({ key: stored, value }: ByteRow, version: number): Uint8Array {
    const { keys } = this;
    const { format, schema } = keys;
    // A function may change its arguments in place, and decoded values may share their bytes with the stored ones.
    const keyOf = (): unknown => format.keyFromPart(stored, stored.length);
    const key = keyOf();
    let row = format.valueFromPart(value, 0, value.length, key);
    for (const fn of this.#functions.slice(version - this.#from)) row = mustBeRow(fn(row, keyOf()));
    const bytes = encodedRow(keys, key, schema ? upgradedOutput(keys, schema, key, value, row) : row);
    if (bytes.length > VALUE_BYTES_MAX) throw new RangeError(`the new row exceeds ${VALUE_BYTES_MAX} bytes`);
    const refusal = this.#key?.refusalOf(stored, indexedValue(keys, bytes));
    if (refusal !== undefined) throw (this.#keyRefusal = refusal);
    return bytes;
  }

  /** Returns the error of `define` for a row that has stopped the upgrade. `fix` says how to go on. */
  failure(stored: Uint8Array, cause: unknown, fix: string): NokvError {
    const { keys } = this;
    const version = versionOf(keys.form);
    const what = `Cannot upgrade key ${keys.shownKey(stored)} of collection "${keys.name}" to version ${version}`;
    const reason = (isError(cause) ? cause.message : String(cause)).replace(/^Cannot/, 'cannot');
    const known = cause instanceof NokvError ? cause.details : {};
    const advice = cause instanceof SchemaError ? cause.hint : cause === this.#keyRefusal && cause && MOVING_ROWS;
    return new NokvError('NOKV_INVALID', `${what}: ${reason}`, {
      details: { ...known, collection: keys.name, key: keyDetail(keys, stored), version },
      hint: `${this.#state} ${fix}${typeof advice === 'string' ? `. ${advice}` : ''}`,
      cause,
    });
  }
}

function mustBeRow(result: unknown): unknown {
  if (result === undefined) throw new TypeError('the upgrade function has returned no row');
  if (!isPromiseLike(result)) return result;
  // The error below reports the mistake, so a later rejection must not also end the process.
  result.then(undefined, () => undefined);
  throw new TypeError('the upgrade function has returned a promise, but it must be synchronous');
}
