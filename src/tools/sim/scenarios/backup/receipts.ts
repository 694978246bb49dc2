/**
 * The workload of the backup scenario, and the audit of a restored state. Each transfer of a bank also writes a receipt
 * in another column family and replaces a ticket in the third, so that a lost, torn or misplaced change shows in the
 * rows.
 */

import type { Env } from '../../../../base/env.js';
import type { Prng } from '../../../../base/prng.js';
import { type ClusterClient, connectWithEnv } from '../../../../library/client/index.js';
import { byteClientOf } from '../../../../library/client/typed/client-view.js';
import { ClusterRows } from '../../../row-store/cluster-rows.js';
import type { RowStore } from '../../../row-store/row-store.js';
import { FAMILIES } from '../../nodes/workdir.js';
import { isExpected } from '../../retry.js';
import type { SimRun } from '../../run.js';
import { Violation } from '../../violation.js';
import { moveMoney, pickAccounts } from '../../workloads/bank.js';
import { RECORDED } from '../../workloads/keys.js';
import { decodeValue, encodeValue } from '../../workloads/values.js';
import { WORLD_START_MS } from '../../world/world.js';

/** The expiry time of the receipts, which no run reaches. */
const EXPIRY_MS = WORLD_START_MS + 86_400_000;
/** The rows with this suffix expire during backups and restores, so the audit ignores them. */
const FLEETING = '.fleeting';
const PAUSE_MS = 600;

interface Transfer {
  readonly from: string;
  readonly to: string;
  readonly amount: number;
  /** Times of the world, in milliseconds since 1970. */
  readonly begunMs: number;
  acknowledgedMs: number;
}

/** A restored state has all transfers that were acknowledged before `fromMs`, and none that began after `toMs`. */
export interface TimeRange {
  readonly fromMs: number;
  readonly toMs: number;
}

/** The values of all rows by "family key". */
export type Rows = ReadonlyMap<string, string>;

const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);
const receiptOf = (id: number): string => `${RECORDED[id % RECORDED.length] ?? ''}.${id}`;
const nameOf = (rows: Rows): string => String([...rows].map(String).sort());

export class Receipts {
  readonly #run: SimRun;
  readonly #transfers: Transfer[] = [];
  /**
   * The states that a recording teller has read, or has asked to commit. They may be torn, if the disks are of
   * different times.
   */
  readonly #served = new Set<string>();

  constructor(run: SimRun) {
    this.#run = run;
  }

  get nowMs(): number {
    return WORLD_START_MS + this.#run.world.nowUs / 1000;
  }

  get hasRecorded(): boolean {
    return this.#served.size > 0;
  }

  /** Records a state that the cluster has served, which `audit` then accepts. */
  record(rows: Rows): void {
    this.#served.add(nameOf(rows));
  }

  /**
   * Transfers money until the process dies. A teller that `records` must be the only one, so that it sees every state.
   */
  async work(env: Env, random: Prng, records = false): Promise<never> {
    let client: ClusterClient | undefined;
    for (;;) {
      try {
        client ??= await connectWithEnv(env, this.#run.cluster.addresses);
        const before = records ? await readSnapshot(client) : undefined;
        if (before !== undefined) this.record(before);
        await this.#transfer(client, random, before);
      } catch (error) {
        if (!isExpected(error)) throw error;
      }
      await env.clock.sleep(random.below(PAUSE_MS));
    }
  }

  async #transfer(client: ClusterClient, random: Prng, before: Rows | undefined): Promise<void> {
    const [from, to] = pickAccounts(random);
    const amount = 1 + random.below(50);
    const transfer = { from, to, amount, begunMs: this.nowMs, acknowledgedMs: Infinity };
    const id = this.#transfers.push(transfer) - 1;
    await client.transaction(async (txn) => {
      const [had, has] = await moveMoney(txn, [from, to], amount);
      txn.put(receiptOf(id), encodeValue(String(id)), {
        columnFamily: 'write',
        expiresAt: EXPIRY_MS,
      });
      txn.del(`${from}.${had}`, { columnFamily: 'lock' });
      txn.del(`${to}.${has}`, { columnFamily: 'lock' });
      txn.put(`${from}.${had - amount}`, encodeValue('ticket'), { columnFamily: 'lock' });
      txn.put(`${to}.${has + amount}`, encodeValue('ticket'), { columnFamily: 'lock' });
      txn.put(`${receiptOf(id)}${FLEETING}`, encodeValue('x'), { ttlMs: 1 + random.below(20_000) });
      if (before !== undefined) this.record(withTransfer(before, id, transfer, [had, has]));
    });
    transfer.acknowledgedMs = this.nowMs;
    this.#run.counts.transfers++;
    this.#run.counts.operations++;
  }

  /**
   * Checks that the rows are exactly the result of the transfers whose receipts they include, or a recorded
   * state. @throws Violation
   */
  audit(rows: Rows, { fromMs, toMs }: TimeRange, what: string): void {
    if (this.#served.has(nameOf(rows))) return;
    const fail = (text: string): never => {
      throw new Violation('restored-whole', `${what} ${text}`);
    };
    const expected = new Map<string, string>();
    const balances = new Map<string, number>();
    for (const [id, { from, to, amount, begunMs, acknowledgedMs }] of this.#transfers.entries()) {
      const receipt = `write ${receiptOf(id)}`;
      if (!rows.has(receipt)) {
        if (acknowledgedMs < fromMs) fail(`lacks transfer ${id}, acknowledged at ${acknowledgedMs}`);
        continue;
      }
      if (begunMs > toMs) fail(`has transfer ${id}, which began at ${begunMs}`);
      expected.set(receipt, `${id} until ${EXPIRY_MS}`);
      balances.set(from, (balances.get(from) ?? 0) - amount);
      balances.set(to, (balances.get(to) ?? 0) + amount);
    }
    for (const [account, balance] of balances) {
      expected.set(`default ${account}`, String(balance)).set(`lock ${account}.${balance}`, 'ticket');
    }
    for (const name of new Set([...rows.keys(), ...expected.keys()])) {
      const [found, wanted] = [rows.get(name), expected.get(name)];
      if (found !== wanted) fail(`has ${found ?? 'nothing'} in "${name}", not ${wanted ?? 'nothing'}`);
    }
  }
}

/** Returns the rows after a transfer that has read these two balances. */
function withTransfer(
  before: Rows,
  id: number,
  { from, to, amount }: Transfer,
  [had, has]: readonly [number, number],
): Rows {
  const rows = new Map(before).set(`write ${receiptOf(id)}`, `${id} until ${EXPIRY_MS}`);
  for (const [account, old, now] of [
    [from, had, had - amount],
    [to, has, has + amount],
  ] as const) {
    rows.delete(`lock ${account}.${old}`);
    rows.set(`default ${account}`, String(now)).set(`lock ${account}.${now}`, 'ticket');
  }
  return rows;
}

const readSnapshot = (client: ClusterClient): Promise<Rows> => readRows(new ClusterRows(byteClientOf(client), 1));

/** Reads all rows that the audit checks. */
export async function readRows(source: RowStore, families = FAMILIES): Promise<Rows> {
  const rows = new Map<string, string>();
  for (const columnFamily of families) {
    for await (const page of source.scan({ columnFamily })) {
      for (const { key, value, expiresAt } of page) {
        if (textOf(key).endsWith(FLEETING)) continue;
        const expiry = expiresAt === 0 ? '' : ` until ${expiresAt}`;
        rows.set(`${columnFamily} ${textOf(key)}`, `${decodeValue(value) ?? ''}${expiry}`);
      }
    }
  }
  return rows;
}
