/**
 * Checks a history of transactions for snapshot isolation and for serializability. The version order of each key is
 * known from the commit numbers, so no search is needed.
 *
 * The dependencies between committed transactions follow Adya (2000):
 *   wr  T2 read what T1 wrote
 *   ww  T2 wrote the version that follows T1's
 *   rw  T1 read the version that precedes T2's, in a point read or a scan; absence counts as a version
 *   rt  T1 was acknowledged before T2 began
 *
 * A history is serializable if the graph has no cycle. It satisfies snapshot isolation if every cycle has two
 * consecutive rw edges (Cerone and Gotsman, 2018). Both levels also forbid dirty reads and reads of intermediate
 * values, and require that a transaction reads its own writes.
 *
 * To avoid a quadratic number of rt edges, each acknowledgement gets a time node. Each time node has an edge to the
 * next one, and each transaction has an edge from the last time node before its start.
 */

import { lowerBound } from '../../../base/lower-bound.js';

/**
 * Identifies the write that a read saw: the transaction, and which of its writes. A read of an absent row has undefined
 * instead.
 */
export interface Found {
  readonly writer: number;
  readonly write: number;
}

export type Op =
  | {
      readonly type: 'write';
      readonly key: string;
      readonly write: number;
      readonly isDelete?: boolean;
    }
  | { readonly type: 'read'; readonly key: string; readonly found: Found | undefined }
  | {
      readonly type: 'range';
      /** The range is [lower, upper). */
      readonly lower: string;
      readonly upper: string;
      readonly rows: ReadonlyMap<string, Found>;
    };

export interface Txn {
  /** Ids start at 1. */
  readonly id: number;
  readonly ops: readonly Op[];
  /** The position in the commit order, or undefined if the transaction did not commit. */
  readonly commit: number | undefined;
  /** The last commit that the transaction claims to see. It determines which delete a read of an absent key saw. */
  readonly snapshot?: number;
  /** The start and end times as the client saw them, or undefined if unknown. */
  readonly began?: number;
  readonly ended?: number;
}

export interface Verdict {
  /** One description per anomaly. Empty if the history is valid. */
  readonly snapshot: readonly string[];
  readonly serializable: readonly string[];
}

/** Edges by source node. A node is a transaction id, or a negative number for a time node. */
type Graph = Map<number, Set<number>>;

export function judge(history: readonly Txn[]): Verdict {
  return new Judge(history).verdict();
}

interface Version {
  /** The id of the writing transaction, or 0 for the initial version, in which the key is absent. */
  readonly writer: number;
  readonly isAbsent: boolean;
  /** The position among the versions of the key. */
  readonly place: number;
}

const NOTHING: Version = { writer: 0, isAbsent: true, place: 0 };

/** The versions of one key. */
class Versions {
  /** The versions in commit order, starting with the initial absent one. */
  readonly all: Version[] = [NOTHING];
  readonly absent: Version[] = [NOTHING];
  readonly #byWriter = new Map<number, Version>();

  add(writer: number, isAbsent: boolean): void {
    const version = { writer, isAbsent, place: this.all.length };
    this.all.push(version);
    this.#byWriter.set(writer, version);
    if (isAbsent) this.absent.push(version);
  }

  /** Returns the version that `writer` wrote, if any. */
  of(writer: number): Version | undefined {
    return this.#byWriter.get(writer);
  }
}

const NONE = new Versions();

class Judge {
  readonly #byId: Map<number, Txn>;
  /** The acknowledged transactions in order of acknowledgement, each with the highest commit number so far. */
  readonly #ended: readonly { readonly txn: Txn; readonly highest: number }[];
  readonly #versions: Map<string, Versions>;
  /** The keys that have versions, ascending. */
  readonly #keys: readonly string[];
  readonly #horizons = new Map<Txn, number>();
  readonly #firm: Graph = new Map();
  readonly #anti: Graph = new Map();
  readonly #wrong: string[] = [];

  constructor(history: readonly Txn[]) {
    this.#byId = new Map(history.map((txn) => [txn.id, txn]));
    const committed = history
      .filter((txn) => txn.commit !== undefined)
      .sort((a, b) => (a.commit as number) - (b.commit as number));
    this.#ended = endedOf(committed);
    this.#versions = versionsOf(committed);
    this.#keys = [...this.#versions.keys()].sort((a, b) => (a < b ? -1 : 1));
    for (const txn of history) this.#checkReads(txn);
    for (const { all } of this.#versions.values()) {
      for (let i = 2; i < all.length; i++) {
        this.#edge(this.#firm, (all[i - 1] as Version).writer, (all[i] as Version).writer);
      }
    }
    this.#addRealTime(committed);
  }

  verdict(): Verdict {
    const snapshot = [...this.#wrong];
    const serializable = [...this.#wrong];
    const unstable = cycleIn(this.#firm, this.#anti, true);
    if (unstable !== undefined) snapshot.push(`cycle without two anti-dependencies in a row: ${unstable}`);
    const cycle = cycleIn(this.#firm, this.#anti, false);
    if (cycle !== undefined) serializable.push(`cycle: ${cycle}`);
    return { snapshot, serializable };
  }

  /**
   * Checks the reads of a transaction. Aborted transactions are checked too, because they must not see invalid data
   * either.
   */
  #checkReads(txn: Txn): void {
    const own = new Map<string, Op & { type: 'write' }>();
    for (const op of txn.ops) {
      if (op.type === 'write') own.set(op.key, op);
      else if (op.type === 'read') this.#checkRead(txn, op.key, op.found, own.get(op.key));
      else this.#checkRange(txn, op, own);
    }
  }

  #checkRange(txn: Txn, op: Op & { type: 'range' }, own: ReadonlyMap<string, Op & { type: 'write' }>): void {
    const keys = new Set([...op.rows.keys(), ...own.keys()]);
    const first = lowerBound(this.#keys, (key) => key < op.lower);
    for (let i = first; i < this.#keys.length && (this.#keys[i] as string) < op.upper; i++) {
      keys.add(this.#keys[i] as string);
    }
    for (const key of keys) {
      if (key < op.lower || key >= op.upper) continue;
      this.#checkRead(txn, key, op.rows.get(key), own.get(key));
    }
  }

  #checkRead(txn: Txn, key: string, found: Found | undefined, own: (Op & { type: 'write' }) | undefined): void {
    if (own !== undefined) {
      const isOwn = own.isDelete === true ? found === undefined : found?.writer === txn.id && found.write === own.write;
      if (!isOwn) this.#wrong.push(`${txn.id} does not read its own write of ${key}`);
      return;
    }
    const version = found === undefined ? this.#absentVersion(txn, key) : this.#foundVersion(txn, key, found);
    if (version === undefined || txn.commit === undefined) return;
    this.#edge(this.#firm, version.writer, txn.id);
    const next = this.#versionsOf(key).all[version.place + 1];
    if (next !== undefined) this.#edge(this.#anti, txn.id, next.writer);
  }

  #foundVersion(txn: Txn, key: string, found: Found): Version | undefined {
    const writer = this.#byId.get(found.writer);
    const version = this.#versionsOf(key).of(found.writer);
    if (writer?.commit === undefined || version === undefined || version.isAbsent) {
      this.#wrong.push(`dirty: ${txn.id} reads ${key} of ${found.writer}, which did not commit it`);
      return undefined;
    }
    if (lastWrite(writer, key)?.write !== found.write) {
      this.#wrong.push(`intermediate: ${txn.id} reads ${key} of ${found.writer}, which replaced it`);
    }
    return version;
  }

  /**
   * A read of an absent key may have seen the initial version or any delete. Returns the last one known to precede the
   * transaction.
   */
  #absentVersion(txn: Txn, key: string): Version {
    const { absent } = this.#versionsOf(key);
    if (absent.length === 1) return NOTHING;
    const horizon = this.#horizons.getOrInsertComputed(txn, () => this.#horizonOf(txn));
    const commitOf = (i: number): number => this.#byId.get((absent[i] as Version).writer)?.commit as number;
    const later = lowerBound(absent, (_, i) => !(i > 0 && commitOf(i) > horizon));
    return absent[later - 1] as Version;
  }

  #versionsOf(key: string): Versions {
    return this.#versions.get(key) ?? NONE;
  }

  /**
   * Returns the highest commit that is known to precede the transaction, from its declared snapshot or from evidence in
   * the history.
   */
  #horizonOf(txn: Txn): number {
    let horizon = txn.snapshot ?? 0;
    for (const op of txn.ops) {
      const found = op.type === 'read' ? [op.found] : op.type === 'range' ? [...op.rows.values()] : [];
      for (const one of found) {
        if (one === undefined || one.writer === txn.id) continue;
        horizon = Math.max(horizon, this.#byId.get(one.writer)?.commit ?? 0);
      }
    }
    const before = this.#endedBefore(txn);
    return before === 0 ? horizon : Math.max(horizon, this.#ended[before - 1]?.highest ?? 0);
  }

  /** Returns the number of transactions that were acknowledged before this one began. */
  #endedBefore({ began }: Txn): number {
    if (began === undefined) return 0;
    return lowerBound(this.#ended, ({ txn }) => (txn.ended ?? 0) < began);
  }

  #addRealTime(committed: readonly Txn[]): void {
    this.#ended.forEach(({ txn }, i) => {
      add(this.#firm, txn.id, -1 - i);
      if (i > 0) add(this.#firm, -i, -1 - i);
    });
    for (const txn of committed) {
      const before = this.#endedBefore(txn);
      if (before > 0) add(this.#firm, -before, txn.id);
    }
  }

  #edge(graph: Graph, from: number, to: number): void {
    if (from !== 0) add(graph, from, to);
  }
}

function endedOf(committed: readonly Txn[]): { txn: Txn; highest: number }[] {
  const ended = committed
    .filter((txn) => txn.ended !== undefined)
    .sort((a, b) => (a.ended as number) - (b.ended as number));
  let highest = 0;
  return ended.map((txn) => {
    highest = Math.max(highest, txn.commit as number);
    return { txn, highest };
  });
}

function lastWrite(txn: Txn, key: string): (Op & { type: 'write' }) | undefined {
  return txn.ops.findLast((op): op is Op & { type: 'write' } => op.type === 'write' && op.key === key);
}

function versionsOf(committed: readonly Txn[]): Map<string, Versions> {
  const versions = new Map<string, Versions>();
  for (const txn of committed) {
    const keys = new Set(txn.ops.flatMap((op) => (op.type === 'write' ? [op.key] : [])));
    for (const key of keys) {
      const list = versions.getOrInsertComputed(key, () => new Versions());
      list.add(txn.id, lastWrite(txn, key)?.isDelete ?? false);
    }
  }
  return versions;
}

function add(graph: Graph, from: number, to: number): void {
  if (from === to) return;
  const known = graph.get(from);
  if (known === undefined) graph.set(from, new Set([to]));
  else known.add(to);
}

interface Step {
  readonly node: number;
  /** True if the node was reached by an anti-dependency (rw), so the next edge must not be one. */
  readonly isBound: boolean;
  readonly next: Iterator<Step>;
}

/**
 * Returns the transactions of a cycle, or undefined if there is none. With `isApart`, only cycles without two
 * consecutive anti-dependencies count. The depth-first search uses an explicit stack, because a history may be long.
 */
function cycleIn(firm: Graph, anti: Graph, isApart: boolean): string | undefined {
  const nowhere: ReadonlySet<number> = new Set();
  function* from(node: number, isBound: boolean): Generator<Step, void> {
    for (const to of firm.get(node) ?? nowhere) yield stepTo(to, false);
    if (isBound) return;
    for (const to of anti.get(node) ?? nowhere) yield stepTo(to, isApart);
  }
  const stepTo = (node: number, isBound: boolean): Step => {
    return { node, isBound, next: from(node, isBound) };
  };
  const nameOf = ({ node, isBound }: Step): number => 2 * node + (isBound ? 1 : 0);
  const state = new Map<number, 'open' | 'done'>();
  for (const start of [...firm.keys(), ...anti.keys()]) {
    const path = [stepTo(start, false)];
    if (state.has(2 * start)) continue;
    state.set(2 * start, 'open');
    for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
      const { value: step } = top.next.next() as IteratorResult<Step, undefined>;
      if (step === undefined) {
        state.set(nameOf(top), 'done');
        path.pop();
        continue;
      }
      const seen = state.get(nameOf(step));
      if (seen === 'open') {
        const first = path.findIndex((one) => nameOf(one) === nameOf(step));
        const nodes = path.slice(first).map(({ node }) => node);
        return nodes.filter((node) => node > 0).join(' -> ');
      }
      if (seen === 'done') continue;
      state.set(nameOf(step), 'open');
      path.push(step);
    }
  }
  return undefined;
}
