/**
 * A fixed sequence of writes to a defined collection, for the simulator and for the drivers with real members. A writer
 * has rows of its own, and starts a *round* of calls without awaiting them. The order of the calls decides each result,
 * so a call that is lost, repeated or reordered shows, and so does a result that reaches another call. The calls of a
 * writer are numbered from 1.
 */

import type { DefinedCollection } from '../../../../library/types/database.js';
import type { Db } from '../../../../library/types/embedded.js';
import { Violation } from '../../violation.js';

interface Person {
  readonly email: string;
  /** The number of the call that has written the row. */
  readonly call: number;
}
export type People = DefinedCollection<string, Person, 'sync'>;

interface Call {
  readonly row: string;
  /** A call without an address deletes its row. */
  readonly address?: string;
  readonly ifAbsent?: true;
  /** If set, the call is a batch that first puts this row. */
  readonly besides?: string;
  readonly refusal?: 'NOKV_DUPLICATE' | 'NOKV_CONFLICT';
}

const ROWS = ['a', 'b', 'c', 'd'];
/** Each refused call would succeed before its predecessor, and also after its successor. */
const ROUND: readonly Call[] = [
  { row: 'a', address: 'first' },
  { row: 'b', address: 'first', besides: 'd', refusal: 'NOKV_DUPLICATE' },
  { row: 'a', address: 'second' },
  { row: 'c', address: 'first', ifAbsent: true },
  { row: 'c', address: 'third', ifAbsent: true, refusal: 'NOKV_CONFLICT' },
  { row: 'c' },
  { row: 'b', address: 'first' },
  { row: 'a', address: 'third', ifAbsent: true, refusal: 'NOKV_CONFLICT' },
  { row: 'a' },
];
export const ROUND_CALLS = ROUND.length;
const SHARED_ROWS = 3;
const SHARED_ADDRESSES = 5;

const callOf = (number: number): Call => ROUND[(number - 1) % ROUND_CALLS] as Call;

const personOf = (writer: string, call: number, address: string): Person => ({
  email: `${address}.${Math.ceil(call / ROUND_CALLS)}@${writer}`,
  call,
});

/**
 * Resolves to the code of a refusal, or to undefined. The error may come from another build, so its class says nothing.
 */
async function refusalOf(write: Promise<unknown>): Promise<string | undefined> {
  try {
    await write;
    return undefined;
  } catch (error) {
    const { code } = error as { code?: string };
    if (code === 'NOKV_DUPLICATE' || code === 'NOKV_CONFLICT') return code;
    throw error;
  }
}

export const definePeople = (db: Pick<Db, 'define'>, name = 'people'): Promise<People> =>
  db.define(name, { keyEncoding: 'utf8', valueEncoding: 'json' }) as Promise<People>;

export async function withIndexes(people: People): Promise<People> {
  await people.index('email', { fields: ['email'], unique: true });
  await people.index('call', { fields: ['call'] });
  return people;
}

/** Starts a call at once. Resolves to the code of its refusal, or to undefined. */
export function startCall(people: People, writer: string, number: number): Promise<string | undefined> {
  const { row, address, ifAbsent, besides } = callOf(number);
  const key = `${writer}/${row}`;
  if (address === undefined) return refusalOf(people.del(key));
  const value = personOf(writer, number, address);
  if (besides === undefined) return refusalOf(people.put(key, value, ifAbsent && { ifAbsent }));
  const other = { key: `${writer}/${besides}`, value: personOf(writer, number, besides) };
  return refusalOf(people.batch([other, { key, value }].map((one) => ({ type: 'put', ...one }))));
}

/** Checks a result of `startCall`. @throws Violation */
export function checkResult(writer: string, number: number, result = 'success'): void {
  const { refusal: expected = 'success' } = callOf(number);
  if (result !== expected) {
    throw new Violation('client-order', `call ${number} of ${writer} ends with ${result}, not ${expected}`);
  }
}

/**
 * The writer's rows must show exactly its first calls: at least `least` of them, and at most `most`. @throws Violation
 */
export function checkRows(people: People, writer: string, least: number, most = least): void {
  const found = JSON.stringify(people.getMany(ROWS.map((row) => `${writer}/${row}`)));
  for (let calls = least; calls <= most; calls++) if (found === JSON.stringify(rowsAfter(writer, calls))) return;
  throw new Violation('outcomes', `after ${least} to ${most} calls, ${writer} has the rows ${found}`);
}

function rowsAfter(writer: string, calls: number): (Person | undefined)[] {
  const rows = new Map<string, Person | undefined>();
  // The calls of one round overwrite all earlier ones.
  for (let number = Math.max(1, calls - ROUND_CALLS); number <= calls; number++) {
    const { row, address, refusal } = callOf(number);
    if (refusal === undefined) rows.set(row, address === undefined ? undefined : personOf(writer, number, address));
  }
  return ROWS.map((row) => rows.get(row));
}

/**
 * Competes with all other writers for a few rows and addresses. No two calls may have the same `id`. @throws (rejects)
 * Violation
 */
export async function claimAddress(people: People, id: number): Promise<void> {
  const keys = Array.from({ length: SHARED_ROWS }, (_, i) => `shared/${i}`);
  const person = { email: `${id % SHARED_ADDRESSES}@shared`, call: id };
  const refusal = await refusalOf(people.put(keys[id % SHARED_ROWS] as string, person));
  const rows = people.getMany(keys).filter((row) => row !== undefined);
  const what = `claim ${id} ends with ${refusal ?? 'success'} and the rows ${JSON.stringify(rows)}`;
  if (new Set(rows.map(({ email }) => email)).size < rows.length) throw new Violation('indexes', what);
  if (refusal === 'NOKV_CONFLICT' || (refusal !== undefined && rows.some(({ call }) => call === id))) {
    throw new Violation('outcomes', what);
  }
}

/** Both indexes must have exactly one entry for each row. @throws (rejects) Violation */
export async function checkIndexes(people: People): Promise<void> {
  const report = await people.check();
  const complete = report.indexes.filter(({ entries }) => entries === report.rows);
  if (!report.isConsistent || complete.length !== 2) {
    throw new Violation('indexes', `the check of the collection reports ${JSON.stringify(report)}`);
  }
}
