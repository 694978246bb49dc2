/** Runs commands on rows in memory, and counts what they read and write. */

import { ALL_KEYS, type View } from '../../../src/redis/backend.js';
import { type DataCommand, runData } from '../../../src/redis/command.js';
import { DATA_COMMANDS } from '../../../src/redis/commands/data-commands.js';
import { Keyspace } from '../../../src/redis/keyspace/keyspace.js';
import { BulkArray, type Reply } from '../../../src/redis/protocol/reply.js';
import { COLLECTION_PREFIX_BYTES, elementSpan } from '../../../src/redis/rows/element-keys.js';
import { idOfValue } from '../../../src/redis/rows/head.js';
import { rowKeyOf } from '../../../src/redis/rows/row-keys.js';
import { MemoryBackend } from '../memory-backend.js';

type Word = string | number;

export interface Cost {
  reads: number;
  bytesRead: number;
  /** The number of writes, including deletes. */
  writes: number;
  bytesWritten: number;
}

const noCost = (): Cost => ({ reads: 0, bytesRead: 0, writes: 0, bytesWritten: 0 });

function asText(reply: Reply): unknown {
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString();
  if (reply instanceof BulkArray) return asText(reply.toArray());
  return Array.isArray(reply) ? (reply as Reply[]).map(asText) : reply;
}

/** Runs a command, and returns its reply with bytes converted to text. @throws RedisError */
export function runOn(keyspace: Keyspace, words: readonly Word[]): unknown {
  const command = DATA_COMMANDS.find(({ name }) => name === words[0]) as DataCommand;
  return asText(
    runData(
      command,
      keyspace,
      words.map((word) => Buffer.from(String(word))),
    ),
  );
}

export class MeteredStore {
  readonly #backend = new MemoryBackend();
  #cost = noCost();

  inKeyspace<T>(work: (keyspace: Keyspace) => T): T {
    return this.#backend.update(ALL_KEYS, (view) => work(new Keyspace(this.#metered(view), 0, 2))) as T;
  }

  run(...words: Word[]): unknown {
    return this.inKeyspace((keyspace) => runOn(keyspace, words));
  }

  /** Returns the average cost of `times` runs. */
  costOf(work: (i: number) => unknown, times = 1): Cost {
    const cost = (this.#cost = noCost());
    for (let i = 0; i < times; i++) work(i);
    this.#cost = noCost();
    for (const name of Object.keys(cost) as (keyof Cost)[]) cost[name] /= times;
    return cost;
  }

  /** The tag of each row of the collection at a key. */
  async rowTags(key: string): Promise<string> {
    const head = this.inKeyspace(({ view }) => view.get(rowKeyOf(0, Buffer.from(key))));
    const id = head && idOfValue(head.bytes);
    if (id === undefined) return '';
    const { keys } = await this.#backend.listRows(elementSpan(id), Infinity);
    return keys.map((row) => String.fromCharCode(row[COLLECTION_PREFIX_BYTES] as number)).join('');
  }

  /** In memory all reads go through `get`, and all writes through `set` or `delete`. */
  #metered(view: View): View {
    const [get, set, remove] = [view.get.bind(view), view.set.bind(view), view.delete.bind(view)];
    view.get = (key) => {
      const value = get(key);
      this.#cost.reads++;
      this.#cost.bytesRead += value?.bytes.length ?? 0;
      return value;
    };
    view.set = (key, value, expiresAt) => {
      this.#cost.writes++;
      this.#cost.bytesWritten += value.length;
      set(key, value, expiresAt);
    };
    view.delete = (key) => {
      this.#cost.writes++;
      return remove(key);
    };
    return view;
  }
}
