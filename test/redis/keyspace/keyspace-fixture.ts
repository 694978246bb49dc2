/** Short words for tests of the keyspace, with collections that belong to no real type. */

import type { Backend } from '../../../src/redis/backend.js';
import { Keyspace } from '../../../src/redis/keyspace/keyspace.js';
import { type BoundedSpan, rowKeyOf } from '../../../src/redis/rows/row-keys.js';
import { bytes } from '../backend/embedded/backend-fixture.js';
import { answerLines, runCommand } from '../commands/command-runner.js';

const TAG = 0x78;

export async function run(backend: Backend, db: number, ...words: string[]): Promise<string> {
  const lines = answerLines(await runCommand(backend, words.map(bytes), db));
  return lines.map((line) => line.trim()).join(' ');
}

/** A collection of `count` rows, each with the same text. */
export async function fill(backend: Backend, db: number, key: string, count: number, text = 'v'): Promise<void> {
  await backend.update([rowKeyOf(db, bytes(key))], (view) => {
    const collection = new Keyspace(view, db, 2).replace(bytes(key), 'list');
    for (let i = 0; i < count; i++) collection.put(TAG, i, bytes(text));
    collection.save(bytes(String(count)));
  });
}

/** The rows that `fill` wrote, read one by one; or the string. */
export async function read(backend: Backend, db: number, key: string): Promise<string[] | string | undefined> {
  return backend.update([rowKeyOf(db, bytes(key))], (view) => {
    const keyspace = new Keyspace(view, db, 2);
    const string = keyspace.getIfString(bytes(key));
    if (string !== undefined) return textOf(string);
    const collection = keyspace.open(bytes(key), 'list');
    if (collection === undefined) return undefined;
    const length = Number(textOf(collection.body));
    return Array.from({ length }, (_, i) => textOf(collection.require(TAG, i)));
  });
}

export function textOf(value: Uint8Array): string {
  return Buffer.from(value).toString('latin1');
}

export async function countRows(backend: Backend, span: BoundedSpan): Promise<number> {
  let count = 0;
  for (let start: Uint8Array | undefined = span.start; start !== undefined;) {
    const { keys, next } = await backend.listRows({ start, end: span.end }, 10_000);
    count += keys.length;
    start = next;
  }
  return count;
}
