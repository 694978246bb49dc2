/**
 * Turns the prefix and the bounds of a read into the entries that they select. All keys in this file lack the prefix of
 * the index, which a rebuild changes.
 *
 * A bound is compared with an entry field by field. It does not match if that comparison reaches a value of another
 * type, unless the bound has null there. The values of a type are adjacent, so this rule usually only shortens the
 * range. A range over several values of a leading field can also get gaps: between `['a', 1]` and `['c', 9]`, the entry
 * `['b', null]` matches, but `['c', null]` does not.
 */

import { allOf, andThen, type Awaitable } from '../../../base/awaitable.js';
import { compareArrays, detach } from '../../../base/bytes/bytes.js';
import { typeError } from '../../../base/errors.js';
import { containsKey, containsRange, intersectRanges, isEmptyRange, prefixEnd } from '../../../base/key-range.js';
import { isPrefixEnd, prefixIn } from '../../../base/prefix-end.js';
import { boundsOf, keyRangeOf } from '../../../engine/key-range.js';
import { KeyWriter } from '../../encoding/key-writer.js';
import { appendElement, beginTuple, type ValueType, valueTypeOf } from '../../encoding/ordered.js';
import { type PagePlan, planPage } from '../../queries/page-plan.js';
import { joined, type LiveIndex } from '../collection-keys.js';
import type { IndexShape } from '../format/definition.js';
import type { ByteRange, IndexReads, JoinedEntry } from '../host.js';

const BOUND_NAMES = ['gte', 'gt', 'lte', 'lt'] as const;
type BoundName = (typeof BOUND_NAMES)[number];

/** The range of a call, as the application has given it. */
export type GivenRange = Readonly<Partial<Record<BoundName | 'prefix', unknown>>>;
type Tuple = readonly unknown[];

interface Span {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

interface EncodedTuple {
  readonly values: Tuple;
  readonly key: Uint8Array;
  /** The offset in `key` at which each value begins. */
  readonly offsets: readonly number[];
}

interface Bound extends EncodedTuple {
  readonly name: BoundName;
  readonly isLower: boolean;
  /** True if the bound lies behind all entries that begin with its values, as `lte` and `gt` do. */
  readonly isBehind: boolean;
}

/** A field that a bound compares with a value of one type, in the entries that begin with `lead`. */
interface TypedField {
  readonly name: string;
  readonly lead: Uint8Array;
  readonly type: ValueType;
}

/** The entries that hold a leading value of a bound as the equal bigint or number. */
interface Twin {
  readonly name: string;
  readonly key: Uint8Array;
  readonly type: string;
}

/** The head byte that follows that of null, and one that follows those of all values. */
const [FIRST_HEAD, LAST_HEAD] = [valueTypeOf(0).end, 0xff];

export class IndexBounds {
  /** The smallest range that contains all selected entries, for the `format` of an index. */
  readonly range: ByteRange;
  readonly #shape: IndexShape;
  /** The selected parts of the range in ascending order. It is undefined unless there are gaps between them. */
  readonly #parts: readonly Span[] | undefined;
  readonly #typedFields: TypedField[] = [];
  readonly #twins: Twin[] = [];
  /** True if every entry of the range has the leading values of the typed fields, and therefore their types too. */
  readonly #isUniform: boolean = true;

  /** Selects all entries of an encoded range, and checks no types. */
  constructor(shape: IndexShape, encoded: ByteRange);
  /**
   * `tupleOf` validates the values of a bound, and returns them as an entry would hold them. `hasBigints` is false if
   * the encoding of the rows cannot store a bigint. @throws TypeError
   */
  constructor(shape: IndexShape, given: GivenRange, tupleOf: (given: unknown) => Tuple, hasBigints?: boolean);
  constructor(shape: IndexShape, given: GivenRange, tupleOf?: (given: unknown) => Tuple, hasBigints = true) {
    this.#shape = shape;
    if (tupleOf === undefined) {
      this.range = given as ByteRange;
      return;
    }
    const prefix = given.prefix === undefined ? undefined : this.#encode(tupleOf(given.prefix));
    const bounds: Bound[] = [];
    for (const name of BOUND_NAMES) {
      const bound = given[name];
      if (bound === undefined) continue;
      const isEnd = isPrefixEnd(bound);
      const [isLower, isBehind] = [name === 'gte' || name === 'gt', isEnd || name === 'lte' || name === 'gt'];
      bounds.push({ name, isLower, isBehind, ...this.#encode(tupleOf(isEnd ? prefixIn(bound) : bound)) });
    }
    if (bounds.length === 0) {
      this.range = prefix === undefined ? {} : { prefix: prefix.key };
      return;
    }
    const { key, values } = prefix ?? this.#encode([]);
    let parts: Span[] = [{ start: key, end: behind(key) }];
    for (const bound of bounds) {
      this.#mustBeConfined(bound, bounds, prefix);
      if (hasBigints) this.#addTwinsOf(bound, values.length);
      const edge = this.#edgeOf(bound, bounds);
      parts = without(parts, bound.isLower ? { start: key, end: edge } : { start: edge, end: behind(key) });
      for (const field of this.#typedFieldsOf(bound, values.length)) {
        const { lead, type } = field;
        parts = without(parts, bound.isLower ? heads(lead, type.end, LAST_HEAD) : heads(lead, 0, type.start));
        if (!this.#typedFields.some((other) => isSameField(field, other))) this.#typedFields.push(field);
      }
    }
    const whole = { start: parts[0]?.start ?? key, end: parts.at(-1)?.end ?? key };
    this.range = { prefix: key, gte: whole.start, lt: whole.end };
    this.#isUniform = this.#typedFields.every(({ lead }) => containsRange({ start: lead, end: behind(lead) }, whole));
    this.#parts = parts.length > 1 ? parts : undefined;
  }

  /** The ranges that together contain exactly the selected entries. */
  get ranges(): readonly ByteRange[] {
    return this.#parts?.map(boundsOf) ?? [this.range];
  }

  /** True if an entry of `range` lies in a gap. */
  excludes({ prefix }: LiveIndex, { key, keyLength }: JoinedEntry): boolean {
    return this.#parts?.some((part) => containsKey(part, key.subarray(prefix.length, keyLength))) === false;
  }

  /** Like `IndexReads.join` for a plan of `range`, but skips the gaps, and checks the types of the bounds. */
  join(reads: IndexReads, index: LiveIndex, plan: PagePlan, rowPrefix: Uint8Array, visit: Visit): Joined {
    if (this.#typedFields.length === 0) return reads.join(plan, rowPrefix, visit);
    let isEmpty = true;
    const noting: Visit = (entry) => {
      isEmpty = false;
      visit(entry);
    };
    const parts = this.#parts?.map(({ start, end }) => ({
      start: joined(index.prefix, start),
      end: joined(index.prefix, end),
    }));
    const reading = parts ? joinParts(reads, plan, parts, rowPrefix, noting) : reads.join(plan, rowPrefix, noting);
    return andThen(reading, (last) => andThen(this.checkTypes(reads, index, rowPrefix, isEmpty), () => last));
  }

  /**
   * Refuses a bound whose field holds only other types, apart from nulls. It also refuses a bound whose leading
   * value has a twin in the index: all entries with `5` precede those with `5n`, so the later values of the bound would
   * apply to only one of the two. `isEmpty` is true if the caller has found no entry.
   * @throws TypeError
   */
  checkTypes(reads: IndexReads, index: LiveIndex, rowPrefix: Uint8Array, isEmpty: boolean): Awaitable<unknown> {
    const checkTwin = ({ name, key, type }: Twin): Awaitable<unknown> => {
      let isHeld = false;
      const reading = reads.join(planPage(index.format, { limit: 1, prefix: key }), rowPrefix, () => {
        isHeld = true;
      });
      return andThen(reading, () => {
        if (!isHeld) return;
        throw this.#refusal(
          `a bound continues after its value for "${name}", but that field holds that value as a ${type}, which ` +
            `sorts apart; store one of the two types in the field, and use it in the bound`,
        );
      });
    };
    if (this.#twins.length === 0) return this.#checkFields(reads, index, rowPrefix, isEmpty);
    return andThen(allOf(this.#twins.map(checkTwin)), () => this.#checkFields(reads, index, rowPrefix, isEmpty));
  }

  /**
   * Any entry of a uniform range proves that the types fit, so this method then reads only if the caller has found
   * none. It looks for the other types first. Their ranges are normally empty, so a serializable transaction gets no
   * new conflicts from them. @throws TypeError
   */
  #checkFields(reads: IndexReads, index: LiveIndex, rowPrefix: Uint8Array, isEmpty: boolean): Awaitable<unknown> {
    if (!isEmpty && this.#isUniform) return undefined;
    const firstType = (lead: Uint8Array, start: number, end: number): Awaitable<ValueType | undefined> => {
      let found: ValueType | undefined;
      const plan = planPage(index.format, { limit: 1, ...boundsOf(heads(lead, start, end)) });
      const reading = reads.join(plan, rowPrefix, ({ key }) => {
        found = valueTypeOf(key[index.prefix.length + lead.length] as number);
      });
      return andThen(reading, () => found);
    };
    const check = ({ name, lead, type }: TypedField): Awaitable<void> =>
      andThen(allOf([firstType(lead, FIRST_HEAD, type.start), firstType(lead, type.end, LAST_HEAD)]), (others) => {
        const other = others[0] ?? others[1];
        if (other === undefined) return undefined;
        return andThen(firstType(lead, type.start, type.end), (own) => {
          if (own !== undefined) return;
          throw this.#refusal(`the bound for "${name}" ${typeMismatch(type.name, other.name)}`);
        });
      });
    return allOf(this.#typedFields.map(check));
  }

  /** Refuses a bound that would silently select the rows of another tenant, or ignore its values. @throws TypeError */
  #mustBeConfined(bound: Bound, bounds: readonly Bound[], prefix: EncodedTuple | undefined): void {
    const { name, values, isLower } = bound;
    const { fields } = this.#shape;
    if (prefix !== undefined) {
      if (beginsWith(bound, prefix)) return;
      throw this.#refusal(`${name} must begin with the values of prefix, because a bound starts at "${fields[0]}"`);
    }
    if (values.length < 2 || bounds.some((other) => other.isLower !== isLower)) return;
    throw this.#refusal(
      `${name} has several values but no opposite bound, so the range would continue with other values of ` +
        `"${fields[0]}"; add a prefix with its leading values, or the empty prefix if you want those rows`,
    );
  }

  /**
   * Returns the key at which a bound divides the entries. A number sorts directly before the equal bigint, and the last
   * value of a bound stands for both. That does not apply to a leading value of another bound, which works as a prefix.
   */
  #edgeOf(bound: Bound, bounds: readonly Bound[]): Uint8Array {
    const { values, isBehind } = bound;
    const last = values.at(-1);
    const twin = edgeValueOf(last, isBehind);
    const isExact =
      twin === last || bounds.some((other) => other.values.length > values.length && beginsWith(other, bound));
    const { key } = isExact ? bound : this.#encode(values.with(-1, twin));
    return isBehind ? behind(key) : key;
  }

  /** The first `fixed` values only repeat the prefix. */
  #addTwinsOf({ values }: Bound, fixed: number): void {
    for (let at = fixed; at < values.length - 1; at++) {
      const twin = asBigint(values[at]) ?? asNumber(values[at]);
      if (twin === undefined) continue;
      const { key } = this.#encode([...values.slice(0, at), twin]);
      if (this.#twins.some((other) => compareArrays(other.key, key) === 0)) continue;
      this.#twins.push({ name: this.#shape.fields[at] as string, key, type: typeof twin });
    }
  }

  /** The first `fixed` values only repeat the prefix. */
  #typedFieldsOf({ key, offsets }: Bound, fixed: number): TypedField[] {
    const fields: TypedField[] = [];
    for (let at = fixed; at < offsets.length; at++) {
      const offset = offsets[at] as number;
      const type = valueTypeOf(key[offset] as number);
      if (type.start < FIRST_HEAD) continue;
      fields.push({ name: this.#shape.fields[at] as string, lead: key.subarray(0, offset), type });
    }
    return fields;
  }

  #encode(values: Tuple): EncodedTuple {
    const writer = new KeyWriter();
    const offsets: number[] = [];
    beginTuple(writer);
    for (const [at, value] of values.entries()) {
      offsets.push(writer.length);
      try {
        appendElement(writer, value);
      } catch (cause) {
        throw this.#refusal(`the value for "${this.#shape.fields[at]}" is invalid: ${(cause as Error).message}`, cause);
      }
    }
    return { values, key: writer.end(), offsets };
  }

  #refusal(reason: string, cause?: unknown): TypeError {
    return typeError(`Cannot read index "${this.#shape.name}": ${reason}`, cause === undefined ? {} : { cause });
  }
}

/** Returns the reason for which an index handle and `where` refuse a bound. The arguments are names of types. */
export const typeMismatch = (own: string, other: string): string =>
  `is ${own}, but that field holds only other types, such as ${other}`;

type Visit = (entry: JoinedEntry) => void;
type Joined = Awaitable<Uint8Array | undefined>;

/** Like `IndexReads.join` for the entries of a plan that lie in these ascending ranges of stored keys. */
function joinParts(reads: IndexReads, plan: PagePlan, parts: Span[], rowPrefix: Uint8Array, visit: Visit): Joined {
  const whole = keyRangeOf(plan.scan);
  let last: Uint8Array | undefined;
  // The entry behind the page shows that another page follows.
  let left = plan.limit + 1;
  const visitOfPage: Visit = (entry) => {
    if (--left === 0) return;
    if (left === 1) last = detach(entry.key, 0, entry.keyLength);
    visit(entry);
  };
  const joinNext = (): Joined => {
    if (left === 0) return last;
    const part = plan.isReverse ? parts.pop() : parts.shift();
    if (part === undefined) return undefined;
    const scan = { ...plan.scan, ...boundsOf(intersectRanges(part, whole)), limit: left + 1 };
    return andThen(reads.join({ ...plan, scan, limit: left }, rowPrefix, visitOfPage), joinNext);
  };
  return joinNext();
}

/** Every key of a tuple begins with a byte below 255, so it has an end. */
const behind = (key: Uint8Array): Uint8Array => prefixEnd(key) as Uint8Array;

/** Returns the entries that continue after `lead` with a head byte from `start` up to but excluding `end`. */
function heads(lead: Uint8Array, start: number, end: number): Span {
  return {
    start: start === 0 ? lead : joined(lead, Uint8Array.of(start)),
    end: end === LAST_HEAD ? behind(lead) : joined(lead, Uint8Array.of(end)),
  };
}

function without(parts: Span[], gap: Span): Span[] {
  if (isEmptyRange(gap)) return parts;
  const rest: Span[] = [];
  for (const { start, end } of parts) {
    if (isBefore(start, gap.start)) rest.push({ start, end: isBefore(end, gap.start) ? end : gap.start });
    if (isBefore(gap.end, end)) rest.push({ start: isBefore(gap.end, start) ? start : gap.end, end });
  }
  return rest;
}

const isBefore = (a: Uint8Array, b: Uint8Array): boolean => compareArrays(a, b) < 0;

const beginsWith = ({ key }: EncodedTuple, { key: start }: EncodedTuple): boolean =>
  compareArrays(key.subarray(0, start.length), start) === 0;

const isSameField = (a: TypedField, b: TypedField): boolean => a.type === b.type && compareArrays(a.lead, b.lead) === 0;

/** Returns the last or the first of a number and the equal bigint, and any other value as it is. */
export const edgeValueOf = (value: unknown, isBehind: boolean): unknown =>
  (isBehind ? asBigint(value) : asNumber(value)) ?? value;

const asBigint = (value: unknown): bigint | undefined =>
  Number.isInteger(value) ? BigInt(value as number) : undefined;

function asNumber(value: unknown): number | undefined {
  return typeof value === 'bigint' && asBigint(Number(value)) === value ? Number(value) : undefined;
}
