/** The log of a register store: one file of records, each with length and checksum; a torn end is cut off. */
import { crc32 } from '../../../src/base/bytes/crc32.js';
import type { Fs, FsFile } from '../../../src/base/env.js';
import { writeWhole } from '../../../src/base/files/write-whole.js';
import { ConfState, Entry, HardState, type Ready, Snapshot } from '../../../src/raft/core/index.js';
import { MemoryStorage } from '../../raft/harness/memory-storage.js';

const PATH = '/log';

type PlainEntry = [type: 0 | 1 | 2, term: number, index: number, data: string];
interface PlainRecord {
  readonly state: [term: number, vote: number, commit: number] | null;
  readonly entries: readonly PlainEntry[];
}

export const toPlainEntry = ({ type, term, index, data }: Entry): PlainEntry => [
  type,
  term,
  index,
  Buffer.from(data).toString('latin1'),
];
export const fromPlainEntry = ([type, term, index, data]: PlainEntry): Entry =>
  new Entry(type, term, index, Buffer.from(data, 'latin1'));

export class RegisterLog {
  readonly storage: MemoryStorage;
  readonly #file: FsFile;
  #end: number;

  constructor(fs: Fs, stores: readonly number[]) {
    this.storage = new MemoryStorage();
    this.storage.applySnapshot(new Snapshot(1, 1, new ConfState(stores), new Uint8Array(0)));
    this.storage.setHardState(new HardState(1, 0, 1));
    const isThere = fs.stat(PATH) !== undefined;
    this.#file = fs.open(PATH, isThere ? 'update' : 'create');
    if (!isThere) fs.syncDirectory('/');
    const bytes = Buffer.from(fs.readFile(PATH));
    this.#end = 0;
    while (this.#end + 8 <= bytes.length) {
      const length = bytes.readUInt32LE(this.#end);
      const end = this.#end + 8 + length;
      if (length === 0 || end > bytes.length) break;
      if (crc32(bytes, this.#end + 8, length) !== bytes.readUInt32LE(this.#end + 4)) break;
      this.#take(JSON.parse(bytes.toString('utf8', this.#end + 8, end)) as PlainRecord);
      this.#end = end;
    }
    this.#file.truncate(this.#end);
    this.#file.syncBlocking();
  }

  /** Written, not synced. */
  write({ hardState, entries }: Ready): void {
    const record: PlainRecord = {
      state: hardState === undefined ? null : [hardState.term, hardState.vote, hardState.commit],
      entries: entries.map(toPlainEntry),
    };
    const text = Buffer.from(JSON.stringify(record));
    const bytes = Buffer.alloc(8 + text.length);
    bytes.writeUInt32LE(text.length, 0);
    bytes.writeUInt32LE(crc32(text, 0, text.length), 4);
    bytes.set(text, 8);
    writeWhole(this.#file, bytes, 0, bytes.length, this.#end);
    this.#end += bytes.length;
    this.#take(record);
  }

  sync(): Promise<void> {
    return this.#file.sync();
  }

  #take({ state, entries }: PlainRecord): void {
    if (entries.length > 0) this.storage.append(entries.map(fromPlainEntry));
    if (state !== null) this.storage.setHardState(new HardState(...state));
  }
}
