/**
 * A client whose transactions are recorded: it reads, scans and writes rows that lie in several regions, also rows that
 * were never there, and does so without transactions, too. Every value is written once.
 */

import { NokvError } from '../../../base/errors.js';
import type { Prng } from '../../../base/prng.js';
import type { ClusterClient, ClusterTransaction } from '../../../library/client/index.js';
import type { Value } from '../check/register.js';
import type { RecordedTransaction, TransactionHistory } from '../check/transaction-history.js';
import type { Counts } from '../counts.js';
import { pick } from '../pick.js';
import type { Pace } from '../retry.js';
import { RECORDED, RECORDED_END, RECORDED_FIRST } from './keys.js';
import { decodeValue, encodeValue, type FoundRows, readValues, scanRows, writeRows } from './values.js';

export interface TransactorHost extends Pace {
  readonly client: string;
  readonly pauseMs: number;
  readonly isSerializable: boolean;
  readonly transactions: Pick<TransactionHistory, 'begin'>;
  /** Rows that it uses, ascending, from RECORDED_FIRST up to RECORDED_END; absent: RECORDED. */
  readonly rows?: readonly string[];
  readonly counts: Counts;
  readonly random: Prng;
  /** Called when a commit begins. */
  readonly onCommit: (txn: RecordedTransaction) => void;
  /** Called when a transaction ends, with the error if it failed. */
  readonly onEnd?: (txn: RecordedTransaction, error?: NokvError) => void;
}

/** The number of new keys that may be inserted after each fixed key. */
const NEW_ROWS = 30;
const OPS_MAX = 5;
/** The maximum number of fixed keys that a scan covers, not counting the keys inserted after them. */
const SCANNED_MAX = 8;

export class Transactor {
  readonly #db: ClusterClient;
  readonly #host: TransactorHost;
  readonly #rows: readonly string[];

  constructor(db: ClusterClient, host: TransactorHost) {
    this.#db = db;
    this.#host = host;
    this.#rows = host.rows ?? RECORDED;
  }

  /** Runs transactions until the workload is over. @throws Violation */
  async run(): Promise<void> {
    const { random, sleep, pauseMs, isOver } = this.#host;
    while (!isOver()) {
      await this.#next(random.below(12));
      await sleep(random.below(4 * pauseMs + 1));
    }
  }

  /** Reads all rows, which resolves any remaining locks. Returns false if the read failed. @throws Violation */
  check(): Promise<boolean> {
    return this.#record(async (txn) => {
      await this.#db.view(async (open) => {
        const rows = await scan(open, { gte: RECORDED_FIRST, lt: RECORDED_END });
        txn.readRange(RECORDED_FIRST, RECORDED_END, rows);
      });
    });
  }

  async #next(choice: number): Promise<void> {
    if (choice < 5) {
      await this.#record((txn) => this.#update(txn));
    } else if (choice < 8) {
      await this.#record((txn) => this.#view(txn));
    } else if (choice < 9) {
      await this.#record((txn) => this.#write(txn, 2 + this.#host.random.below(3)));
    } else if (choice < 10) {
      const isPast = this.#host.random.chance(1, 3);
      const staleMs = isPast ? 100 + this.#host.random.below(4000) : 0;
      await this.#record((txn) => this.#read(txn, staleMs), isPast);
    } else {
      // The writes are sequential, so a reader that sees one must see all earlier ones.
      for (let i = 2 + this.#host.random.below(3); i > 0; i--) {
        if (!(await this.#record((txn) => this.#write(txn, 1)))) return;
      }
    }
  }

  /** Runs and records a transaction. Returns false if it was rejected or its outcome is unknown. @throws Violation */
  async #record(work: (txn: RecordedTransaction) => Promise<void>, isPast = false): Promise<boolean> {
    const { transactions, client, counts, onEnd } = this.#host;
    const txn = transactions.begin(client, isPast);
    try {
      await work(txn);
      txn.over('done');
      onEnd?.(txn);
      counts.transactions++;
      return true;
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      txn.over(error.outcome === 'none' ? 'none' : 'open');
      onEnd?.(txn, error);
      return false;
    }
  }

  #update(txn: RecordedTransaction): Promise<void> {
    const { random, isSerializable, onCommit } = this.#host;
    const body = async (open: ClusterTransaction): Promise<void> => {
      for (let i = random.below(OPS_MAX); i > 0; i--) await this.#readOrScan(txn, open);
      const keys = new Set(Array.from({ length: 1 + random.below(3) }, () => this.#key()));
      for (const key of keys) open.put(key, encodeValue(txn.write(key)));
      onCommit(txn);
    };
    return this.#db.update(body, { isolation: isSerializable ? 'serializable' : 'snapshot' });
  }

  #view(txn: RecordedTransaction): Promise<void> {
    const { random, sleep } = this.#host;
    return this.#db.view(async (open) => {
      for (let i = 1 + random.below(OPS_MAX); i > 0; i--) {
        await this.#readOrScan(txn, open);
        if (random.chance(1, 2)) await sleep(random.below(100));
      }
    });
  }

  async #write(txn: RecordedTransaction, count: number): Promise<void> {
    const keys = new Set(Array.from({ length: count }, () => this.#key()));
    const rows = new Map([...keys].map((key) => [key, txn.write(key)]));
    this.#host.onCommit(txn);
    await writeRows(this.#db, rows);
  }

  async #read(txn: RecordedTransaction, staleMs: number): Promise<void> {
    const keys = this.#keys();
    const values = await readValues(this.#db, keys, staleMs === 0 ? {} : { staleMs });
    for (const [i, key] of keys.entries()) txn.read(key, values[i]);
  }

  async #readOrScan(txn: RecordedTransaction, open: ClusterTransaction): Promise<void> {
    const { random } = this.#host;
    if (random.chance(2, 3)) {
      const keys = this.#keys();
      const values = await read(open, keys);
      for (const [i, key] of keys.entries()) txn.read(key, values[i]);
      return;
    }
    const from = random.below(this.#rows.length);
    const to = from + 1 + random.below(SCANNED_MAX);
    await this.#scan(txn, open, this.#rows[from] ?? '', this.#rows[to] ?? RECORDED_END);
  }

  /** Runs and records a scan. If the limit cuts it short, the recorded range ends at its last row. */
  async #scan(txn: RecordedTransaction, open: ClusterTransaction, from: string, to: string) {
    const { random } = this.#host;
    const limit = random.chance(1, 3) ? 1 + random.below(3) : 1000;
    const isReverse = random.chance(1, 2);
    const rows = await scan(open, { gte: from, lt: to, limit, reverse: isReverse });
    const last = [...rows.keys()].at(-1);
    const isCut = rows.size === limit && last !== undefined;
    const lower = isCut && isReverse ? last : from;
    txn.readRange(lower, isCut && !isReverse ? `${last}\0` : to, rows);
  }

  #keys(): readonly string[] {
    const count = 1 + this.#host.random.below(3);
    return [...new Set(Array.from({ length: count }, () => this.#key()))];
  }

  #key(): string {
    const { random } = this.#host;
    const hot = pick(random, ...this.#rows);
    return random.chance(1, 4) ? `${hot}.${random.below(NEW_ROWS)}` : hot;
  }
}

async function read(txn: ClusterTransaction, keys: readonly string[]): Promise<readonly Value[]> {
  const [first] = keys;
  if (keys.length === 1 && first !== undefined) return [decodeValue(await txn.get(first))];
  return (await txn.getMany(keys)).map(decodeValue);
}

const scan = async (txn: ClusterTransaction, range: ScanRange): Promise<FoundRows> => scanRows(txn.scan(range));
type ScanRange = Parameters<ClusterTransaction['scan']>[0];
