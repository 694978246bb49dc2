/**
 * Transactions of several clients on three stores, and the history that they leave for the judge
 * (src/tools/sim/check/transactions.ts).
 */

import { StrayWrites } from '../../../../src/base/arguments/stray-writes.js';
import { ConflictError } from '../../../../src/base/errors.js';
import { Prng } from '../../../../src/base/prng.js';
import { Peer } from '../../../../src/cluster/raftstore/peer.js';
import type { Call, Result } from '../../../../src/cluster/rpc/messages/calls.js';
import type { ReadSnapshot } from '../../../../src/cluster/rpc/messages/kv.js';
import { CallContext } from '../../../../src/library/client/routing/call-context.js';
import { ClusterTransaction } from '../../../../src/library/client/txn/transaction.js';
import type { ClusterIsolation } from '../../../../src/library/types/cluster-options.js';
import type { Found, Op, Txn } from '../../../../src/tools/sim/check/transactions.js';
import { StoreGroup } from '../../../cluster/raftstore/store-group.js';
import { patch, type Undo } from '../../../support/patch.js';

const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'];
const CLIENTS = 6;
const STEPS = 8;

interface Recorded {
  readonly history: readonly Txn[];
  readonly conflicts: number;
}

type MutableTxn = { -readonly [K in keyof Txn]: Txn[K] } & { readonly ops: Op[] };

export class TransactionRun {
  readonly stores: StoreGroup;
  readonly #random: Prng;
  readonly #isolation: ClusterIsolation;
  readonly #txns: MutableTxn[] = [];
  readonly #writers = new Set<number>();
  #moment = 0;
  #conflicts = 0;
  #clients = CLIENTS;

  constructor(seed: number, isolation: ClusterIsolation) {
    this.#random = new Prng(seed);
    this.#isolation = isolation;
    this.stores = new StoreGroup(seed, { engine: { memtableBytes: 64 * 1024 } });
  }

  async record(): Promise<Recorded> {
    const stopRecording = this.#recordWriters();
    await this.stores.startAll();
    await this.stores.until(() => this.stores.leader() !== undefined);
    for (let i = 0; i < CLIENTS; i++) void this.#client();
    while (this.#clients > 0) {
      await this.stores.pass(10);
      // Some leave the log, and some are in tables.
      if (this.#random.chance(1, 40)) await this.stores.leader()?.db.db.flush();
    }
    stopRecording();
    this.#placeCommits();
    await this.stores.closeAll();
    return { history: this.#txns, conflicts: this.#conflicts };
  }

  async #client(): Promise<void> {
    for (let i = 0; i < STEPS; i++) await this.#transact();
    this.#clients--;
  }

  begin(): ClusterTransaction {
    const options = {
      readOnly: false,
      isolation: this.#isolation,
      timeoutMs: 0,
      detectConflicts: true,
    };
    const { clock } = this.stores;
    const log = { write: () => undefined };
    const read = async (_: string, family: number, keys: readonly Uint8Array[], at?: ReadSnapshot) => {
      const result = await this.#ask({ kind: 'get', family, keys, bytesMax: 1e6, at });
      if (result.kind !== 'get') throw new Error('no answer');
      return result;
    };
    return new ClusterTransaction(
      {
        env: { clock, log },
        strayWrites: new StrayWrites(),
        begin: (name) => CallContext.begin({ clock }, name, 10_000),
        run: (_, call) => this.#ask(call),
        keyBytes: (_, key) => Buffer.from(key as string),
        read,
        readFirst: (name, family, keys) => read(name, family, keys, undefined),
        validate: () => Promise.resolve(undefined),
        hold: () => undefined,
        release: () => undefined,
      },
      options,
    );
  }

  async #ask(call: Call): Promise<Result> {
    const command = call.kind === 'write' ? this.stores.name() : undefined;
    for (;;) {
      const leader = this.stores.leader();
      if (leader !== undefined) {
        const { result } = await this.stores.ask(leader, call, command, 60_000);
        if (result !== undefined) return result;
      }
      await this.stores.clock.sleep(50);
    }
  }

  async #transact(): Promise<void> {
    const id = this.#txns.length + 1;
    const txn: MutableTxn = { id, ops: [], commit: undefined, began: ++this.#moment };
    this.#txns.push(txn);
    const inner = this.begin();
    const own = new Map<string, Found>();
    for (let i = 1 + this.#random.below(4); i > 0; i--) {
      const key = KEYS[this.#random.below(KEYS.length)] as string;
      if (this.#random.chance(1, 2)) {
        const found = foundIn(await inner.get(key));
        txn.ops.push({ type: 'read', key, found });
      } else if (this.#random.chance(1, 3)) {
        const rows = new Map<string, Found>();
        for await (const row of inner.scan({ gte: 'b', lt: 'e' })) {
          rows.set(Buffer.from(row.key).toString(), foundIn(row.value) as Found);
        }
        txn.ops.push({ type: 'range', lower: 'b', upper: 'e', rows });
      } else {
        const write = (own.get(key)?.write ?? 0) + 1;
        own.set(key, { writer: id, write });
        inner.put(key, `${id}.${write}`);
        txn.ops.push({ type: 'write', key, write });
      }
      if (this.#random.chance(1, 3)) await this.stores.clock.sleep(this.#random.below(20));
    }
    try {
      await inner.commit();
      txn.commit = 0;
    } catch (error) {
      if (!(error instanceof ConflictError)) throw error;
      this.#conflicts++;
    }
    txn.ended = ++this.#moment;
  }

  /**
   * The log has the order of the commits. The engine does not: a flush drops a value that its own entry has
   * overwritten.
   */
  #recordWriters(): Undo {
    const writers = this.#writers;
    return patch(
      Peer.prototype,
      'onApplied',
      (original) =>
        function (this: Peer, entries, row, decoded, ...rest) {
          for (const { value } of decoded.flatMap(({ operations }) => operations)) {
            writers.add(foundIn(value)?.writer ?? 0);
          }
          original.call(this, entries, row, decoded, ...rest);
        },
    );
  }

  /** Transactions that wrote nothing have no place in the log. */
  #placeCommits(): void {
    const order = [...this.#writers];
    for (const txn of this.#txns) {
      if (txn.commit === undefined) continue;
      const place = order.indexOf(txn.id);
      txn.commit = place < 0 ? order.length + txn.id : place + 1;
    }
  }
}

function foundIn(value: Uint8Array | undefined): Found | undefined {
  if (value === undefined) return undefined;
  const [writer = 0, write = 0] = Buffer.from(value).toString().split('.').map(Number);
  return { writer, write };
}
