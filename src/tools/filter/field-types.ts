/**
 * Finds a condition that compares a field with a value of another type, such as zip=123 where the rows have text. Its
 * result would be no row, or with != every row, whatever the rows hold. Absent fields and null prove nothing, because a
 * field may be optional.
 */

import { NokvError } from '../../base/errors.js';
import type { Condition, Operand } from './condition.js';

const HINT =
  `Write the value in the type of the field: 'zip=123' is a number, 'zip="123"' is text, 'due=2026-01-31' is a date, ` +
  `and 'address.city=Paris' is a field of an object`;

/** Watches the types of one condition's field during a search. */
export class FieldTypes {
  /** True once a field has had the type of the value. No further row needs to be watched then. */
  isSettled: boolean;
  readonly #source: string;
  readonly #accepted: ReadonlySet<string>;
  readonly #others = new Set<string>();

  /** `source` is the text of the condition. With `hasNumbersAsText`, text and bytes may hold a number. */
  constructor(source: string, { comparison, operand }: Condition, hasNumbersAsText: boolean) {
    this.isSettled = comparison === '~' || operand.constant === null;
    this.#source = source;
    this.#accepted = typesOf(operand, hasNumbersAsText);
  }

  /** True if the field has had values, but only of other types. */
  get isMismatched(): boolean {
    return !this.isSettled && this.#others.size > 0;
  }

  /** Records one value of the field, and returns `isSettled`. */
  readonly see = (field: unknown): boolean => {
    if (field === undefined || field === null) return false;
    const type = typeOf(field);
    if (this.#accepted.has(type)) this.isSettled = true;
    else this.#others.add(type);
    return this.isSettled;
  };

  /** @throws NokvError NOKV_INVALID */
  refuse(): never {
    const reason = `its value is ${[...this.#accepted][0]}, but in the searched rows the field is always ${[...this.#others].join(' or ')}`;
    throw new NokvError('NOKV_INVALID', `Cannot use the condition '${this.#source}': ${reason}`, { hint: HINT });
  }
}

/** Returns the types of the fields that the operand is compared with, its own type first. */
function typesOf({ text, bytes, number, bigint, timeMs, constant }: Operand, hasNumbersAsText: boolean): Set<string> {
  const isInText = hasNumbersAsText && number !== undefined;
  const types: readonly (readonly [string, boolean])[] = [
    ['a date', timeMs !== undefined],
    ['a number', number !== undefined],
    ['a bigint', bigint !== undefined],
    // Under JSON, a date is stored as text.
    ['text', text !== undefined || timeMs !== undefined || isInText],
    ['bytes', bytes !== undefined || isInText],
    ['a boolean', typeof constant === 'boolean'],
  ];
  return new Set(types.filter(([, isAccepted]) => isAccepted).map(([type]) => type));
}

function typeOf(field: unknown): string {
  if (typeof field === 'string') return 'text';
  if (typeof field !== 'object') return `a ${typeof field}`;
  // eslint-disable-next-line no-restricted-globals -- the type of a value, not the current time
  if (field instanceof Date) return 'a date';
  return field instanceof Uint8Array ? 'bytes' : 'an object';
}
