/**
 * Records the transactions of a run and their results. The history is checked together with all row versions on the
 * disks, which reveal the commit order and the outcome of each commit whose response was lost.
 */

import { lowerBound } from '../../../base/lower-bound.js';
import type { WrittenRow } from '../nodes/workdir.js';
import { Violation } from '../violation.js';
import type { Value } from './register.js';
import { type Found, judge, type Op, type Txn } from './transactions.js';

/** `open` means that the outcome is unknown, for example because the client died. */
type End = 'open' | 'done' | 'none';

/** What is known of a transaction. */
export interface KnownTransaction {
  /** Ids start at 1. */
  readonly id: number;
  readonly client: string;
  readonly ops: readonly Op[];
  /** The logical start time, or 0 for a stale read, which has no real-time constraint. */
  readonly began: number;
  readonly ended: number | undefined;
  readonly end: End;
}

export class RecordedTransaction implements KnownTransaction {
  readonly id: number;
  readonly client: string;
  readonly ops: Op[] = [];
  readonly began: number;
  readonly #now: () => number;
  ended: number | undefined = undefined;
  end: End = 'open';

  /** `now` is a logical clock that all clients of a history share. */
  constructor(id: number, client: string, now: () => number, isPast: boolean) {
    this.id = id;
    this.client = client;
    this.began = isPast ? 0 : now();
    this.#now = now;
  }

  /** @throws Violation */
  read(key: string, value: Value): void {
    this.ops.push({ type: 'read', key, found: foundIn(value) });
  }

  /** Records a scan that returned all rows in [lower, upper). @throws Violation */
  readRange(lower: string, upper: string, values: ReadonlyMap<string, string>): void {
    const rows = new Map([...values].map(([key, value]) => [key, foundIn(value) as Found]));
    this.ops.push({ type: 'range', lower, upper, rows });
  }

  /** Records a write and returns the unique value to store. */
  write(key: string): string {
    const write = this.ops.length;
    this.ops.push({ type: 'write', key, write });
    return valueOf({ writer: this.id, write });
  }

  /** Records the outcome: acknowledged, failed without effect, or unknown. */
  over(end: End): void {
    this.end = end;
    if (end !== 'open') this.ended = this.#now();
  }
}

const valueOf = ({ writer, write }: Found): string => `${writer}.${write}`;

/** @throws Violation */
function foundIn(value: Value): Found | undefined {
  if (value === undefined) return undefined;
  const match = /^(\d+)\.(\d+)$/.exec(value);
  if (match === null) throw new Violation('transactions', `a row has "${value}"`);
  return { writer: Number(match[1]), write: Number(match[2]) };
}

/** The transactions of one history. Clients begin them here, or the history imports them from other processes. */
export class TransactionHistory {
  readonly #all: Map<number, KnownTransaction>;
  #moment = 0;

  constructor(known: Iterable<KnownTransaction> = []) {
    this.#all = new Map(Array.from(known, (one) => [one.id, one]));
  }

  /** Begins a transaction. `isPast` marks a stale read. */
  begin(client: string, isPast = false): RecordedTransaction {
    const id = this.#all.size + 1;
    const begun = new RecordedTransaction(id, client, () => ++this.#moment, isPast);
    this.#all.set(id, begun);
    return begun;
  }

  /**
   * Checks the history against `written`, all versions of all rows. Returns the number of transactions that wrote.
   * @throws Violation
   */
  check(written: Iterable<WrittenRow>, isSerializable: boolean): number {
    const versions = new Versions(written);
    const history = Array.from(this.#all.values(), (one) => this.#judged(one, versions));
    const verdict = judge(history);
    const [wrong] = isSerializable ? verdict.serializable : verdict.snapshot;
    if (wrong === undefined) return history.filter(({ commit = 0 }) => commit > 0).length;
    const ids = new Set((wrong.match(/\d+/g) ?? []).map(Number));
    const shown = history.filter(({ id }) => ids.has(id)).map((txn) => this.#describe(txn));
    throw new Violation('transactions', `${wrong}\n${shown.join('\n')}`);
  }

  /**
   * Converts a transaction for the checker. @throws Violation if the disks contradict the outcome that the client
   * received
   */
  #judged(one: KnownTransaction, versions: Versions): Txn {
    const { id, ops, began, ended, end } = one;
    const writes = new Map(ops.flatMap((op) => (op.type === 'write' ? [[op.key, op.write]] : [])));
    const places = new Set<number>();
    for (const [key, write] of writes) {
      for (const version of versions.of(key, valueOf({ writer: id, write }))) places.add(version);
    }
    const [commit = 0] = places;
    const fail = (what: string): never => {
      const text = this.#describe({
        id,
        ops,
        began,
        ...(ended === undefined ? {} : { ended }),
        commit,
      });
      throw new Violation('transactions', `transaction ${id} ${what}\n${text}`);
    };
    if (places.size > 1) fail(`is there at several versions: ${[...places].join(', ')}`);
    if (end === 'none' && commit > 0) fail('came to nothing, as was said, and is there');
    const reads = ops.filter(({ type }) => type !== 'write');
    const common = { id, began, ...(ended === undefined ? {} : { ended }) };
    if (commit === 0) {
      if (end === 'done' && writes.size > 0 && !this.#mayBeHidden(one, versions)) fail('is lost');
      return { ...common, ops: reads, commit: 0 };
    }
    for (const key of writes.keys()) {
      if (!versions.has(key, commit)) fail(`is there, but for ${key}`);
    }
    // A value that was overwritten within the same Raft entry was never visible.
    const isSeen = (op: Op): boolean =>
      op.type !== 'write' || versions.at(op.key, commit) === valueOf({ writer: id, ...op });
    return { ...common, ops: ops.filter(isSeen), commit };
  }

  /**
   * True if each row of the transaction had a concurrent writer. Both writes may have shared one Raft entry, which
   * stores only the last.
   */
  #mayBeHidden({ id, began, ended = Infinity, ops }: KnownTransaction, versions: Versions) {
    return ops.every((op) => {
      if (op.type !== 'write') return true;
      // The transaction's own version is on disk, so it is not hidden.
      if (versions.of(op.key, valueOf({ writer: id, ...op })).size > 0) return false;
      const writers = versions.writersOf(op.key, this.#all);
      const later = lowerBound(writers, (writer) => writer.began < ended);
      return later > 0 && began < (writers[later - 1] as Writer).endedMax;
    });
  }

  #describe({ id, ops, began, ended, commit }: Pick<Txn, 'id' | 'ops'> & Partial<Txn>): string {
    const { client, end } = this.#all.get(id) as KnownTransaction;
    const name = (found: Found | undefined): string => (found ? valueOf(found) : 'nothing');
    const texts = ops.map((op) => {
      if (op.type === 'write') return `${op.key} := ${valueOf({ writer: id, write: op.write })}`;
      if (op.type === 'read') return `${op.key} = ${name(op.found)}`;
      const rows = [...op.rows].map(([key, found]) => `${key} = ${name(found)}`);
      return `${op.lower} up to ${op.upper}: ${rows.join(', ') || 'nothing'}`;
    });
    const version = commit === undefined || commit === 0 ? '' : ` @${commit}`;
    return `  ${id} by ${client}, ${began}-${ended ?? '?'}, ${end}${version}: ${texts.join('; ')}`;
  }
}

/** The writer of a version, with the latest end among all writers that began no later. */
interface Writer {
  readonly began: number;
  readonly endedMax: number;
}

/** All row versions found on the disks. */
class Versions {
  /** Values by version, by key. */
  readonly #byKey = new Map<string, Map<number, Value>>();
  readonly #byValue = new Map<string, Set<number>>();
  readonly #writers = new Map<string, readonly Writer[]>();

  constructor(written: Iterable<WrittenRow>) {
    for (const { key, version, value } of written) {
      const versions = this.#byKey.getOrInsertComputed(key, () => new Map<number, Value>());
      // If a version occurs more than once, the newest occurrence comes first.
      if (versions.has(version)) continue;
      versions.set(version, value);
      const name = `${key} ${value ?? ''}`;
      const same = this.#byValue.get(name);
      if (same === undefined) this.#byValue.set(name, new Set([version]));
      else same.add(version);
    }
  }

  of(key: string, value: string): ReadonlySet<number> {
    return this.#byValue.get(`${key} ${value}`) ?? new Set();
  }

  has(key: string, version: number): boolean {
    return this.#byKey.get(key)?.has(version) === true;
  }

  at(key: string, version: number): Value {
    return this.#byKey.get(key)?.get(version);
  }

  /** Returns the writers of a key, ordered by start. @throws Violation */
  writersOf(key: string, all: ReadonlyMap<number, KnownTransaction>): readonly Writer[] {
    const known = this.#writers.get(key);
    if (known !== undefined) return known;
    const values = [...(this.#byKey.get(key)?.values() ?? [])];
    let endedMax = 0;
    const writers = values
      .flatMap((value) => all.get(foundIn(value)?.writer ?? 0) ?? [])
      .sort((a, b) => a.began - b.began)
      .map(({ began, ended = Infinity }) => {
        endedMax = Math.max(endedMax, ended);
        return { began, endedMax };
      });
    this.#writers.set(key, writers);
    return writers;
  }
}
