/**
 * Imports JSON Lines into a RowStore in atomic batches. If the store supports it, each batch also records a checkpoint
 * (import-position.ts), from which an interrupted import resumes. A cluster takes the rows of a batch region by region
 * (region-streams.ts), and the checkpoint after them.
 *
 * Memory is bounded by one input chunk, the batch being read, and at most POSITION_SLOTS batches in flight, apart from
 * the heads of Redis collections (held-heads.ts). An invalid line either ends the import after the rows before it have
 * been written, or is counted and skipped.
 */

import type { WriteOptions } from '../../base/arguments/types.js';
import { assert } from '../../base/assert.js';
import { crc32Of } from '../../base/bytes/crc32.js';
import { hasCode, NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { encodeKey, FAMILY_DEFAULT } from '../../engine/key.js';
import type { Durability, FamilyName } from '../../engine/options.js';
import { REDIS_EMPTY_KEY } from '../../engine/read/empty-key.js';
import { shownKey } from '../../engine/shown-key.js';
import { textChunks } from '../../env/input-text.js';
import { LineReader } from '../json-lines/line-reader.js';
import { type ParsedLine, parseLine } from '../json-lines/parse-line.js';
import type { ParsedRow } from '../json-lines/row-line.js';
import { dependsOnOtherRows, storedWrite } from '../row-store/export-rows.js';
import type { RowStore, RowWrite } from '../row-store/row-store.js';
import { dueRowsOf, HeldHeads, type IdChooser, type Publication } from './held-heads.js';
import { fixOfMisreadFile } from './import-check.js';
import { ImportPositionStore, POSITION_SLOTS, START, type ImportPosition } from './import-position.js';
import { ImportedRows, type ValueTest } from './imported-rows.js';
import { dropUnowned, stateOf, storedIdOf } from './stored-collections.js';
import type { DefinedImport, DefinedLine } from './stored-key-import.js';

/** A batch is submitted as soon as it reaches either limit. */
const BATCH_BYTES_DEFAULT = MIB;
const BATCH_ROWS = 16 * 1024;
/** The limit on the total size of the batches in flight. A single batch may exceed it. */
const IN_FLIGHT_BYTES_MAX = 16 * MIB;
/** The room reserved for a checkpoint, whose key contains the path of the source. */
const POSITION_BYTES_MAX = 8 * 1024;
/** A smaller import does not flush, and leaves its rows in the WAL. */
const FLUSH_BYTES_MIN = MIB;
/**
 * The most Redis collections that one write publishes. A head has at most 8 KiB, and its key occurs twice with at most
 * 64 KiB.
 */
const PUBLISH_COLLECTIONS = 100;

/** Returns the write of the checkpoint after the first `count` rows of a batch, of which `refused` were left out. */
export type CheckpointAfter = (count: number, refused: number) => RowWrite | undefined;

/**
 * True if a row that `writeRows` has refused ends the import. A line that finds no row to update is always left out.
 */
export function stopsImport(refusal: NokvError, isSkipping: boolean): boolean {
  return !isSkipping && refusal.code !== 'NOKV_NOT_FOUND';
}

type Chunks = AsyncIterable<Uint8Array>;

export interface ImportOptions {
  /** The name of the source. An interrupted import of the same name is resumed. */
  readonly source: string;
  /** Distinguishes the checkpoint from those of imports that make other rows of the same source. Default: none. */
  readonly variant?: string;
  /** Returns the stored row for the reader's current line. Default: `parseLine`. */
  readonly parse?: (reader: LineReader) => ParsedLine;
  readonly columnFamily: FamilyName;
  /** The durability of the writes. Default: that of the store. */
  readonly durability?: Durability;
  /** Starts at the first byte and ignores any checkpoint. */
  readonly isRestart: boolean;
  /** If false, the import neither reads nor writes a checkpoint, so it cannot resume. Default: true. */
  readonly hasCheckpoint?: boolean;
  /** Counts and skips invalid lines instead of failing. */
  readonly isSkippingBad: boolean;
  /** The hint for an invalid line, if the caller is not `nokv import`. */
  readonly badLineHint?: string;
  /** Writes the key of a Redis collection only at the end, and only if the source has all its rows. */
  readonly isHoldingHeads?: boolean;
  /** Takes the stored keys of defined collections. Without it, they are copied like any other key. */
  readonly defined?: DefinedImport | undefined;
  /** Returns the wall time in milliseconds. Rows that have already expired are counted and skipped. */
  readonly nowMs: () => number;
  /** The size of input lines at which a batch is submitted. Default: 1 MiB. */
  readonly batchBytes?: number;
  /** Stops the import between two chunks, after everything read so far has been written. */
  readonly signal?: AbortSignal;
  /**
   * Awaited before anything is written, to check another reading of the source, which `textOf` decodes. An earlier run
   * has imported the first `linesDone` lines.
   */
  readonly checkAhead?: ((textOf: (input: Chunks) => Chunks, linesDone: number) => Promise<void>) | undefined;
  /** Passes on the decoded source. If it throws, the import ends after the lines that it has passed. */
  readonly check?: (text: Chunks, linesDone: number) => Chunks;
  /** Awaited once, before the first byte is read. */
  readonly onStart?: (from: ImportPosition) => Promise<void>;
  /**
   * Awaited before each batch is written, with its rows and held heads. If it throws, the import ends without that
   * batch.
   */
  readonly checkBatch?: (operations: readonly RowWrite[]) => Promise<void>;
  /**
   * Writes the rows of each batch in place of the store, which then gets only the checkpoints. It resolves to the
   * errors of the rows that it has refused, by their positions. It writes no row after one for which `stopsImport`
   * holds. A refused row is an invalid line. It may write checkpoints within the batch, atomically with its rows.
   */
  readonly writeRows?: (
    rows: readonly RowWrite[],
    isSkipping: boolean,
    checkpointAfter: CheckpointAfter,
  ) => Promise<ReadonlyMap<number, NokvError>>;
  /**
   * Tells a resumed import whether a stored value still reflects the value of its line. Default: the two must be equal.
   */
  readonly isImported?: ValueTest | undefined;
  /** Neither reads nor writes a checkpoint, and passes no batch to the store. The rows go only to `writeRows`. */
  readonly isDryRun?: boolean;
  /** Called periodically with the position up to which all lines have been written. */
  readonly onProgress?: (position: ImportPosition) => void;
  /** Called for every skipped line. `problem` is a clause that describes what is wrong with it. */
  readonly onBadLine?: (line: number, problem: string) => void;
  /** Called if the import fails after it has read element rows, which then stay in the store without a key. */
  readonly onElementsLeft?: () => void;
}

type ImportStore = Pick<RowStore, 'batch' | 'load' | 'batchBytesMax' | 'notes'> &
  Partial<Pick<RowStore, 'get' | 'scan'>>;

export interface ImportResult {
  /** The position at which this run began, which is START unless it resumed an earlier run. */
  readonly from: ImportPosition;
  /** The end of the source. */
  readonly to: ImportPosition;
  readonly batches: number;
}

/**
 * Imports every line of `input`. The input must start at the first byte of the source even when the import resumes: the
 * part that was imported before is read again, to verify its checksum and to compare its rows with the store.
 * @throws NokvError NOKV_INVALID, which names an invalid line; NOKV_CONFLICT if the source has changed since the
 * interruption, or after the last line if the store has lost rows of that part; the errors of the store's `batch`
 */
export async function importLines(
  store: ImportStore,
  input: AsyncIterable<Uint8Array>,
  options: ImportOptions,
): Promise<ImportResult> {
  const { batchBytesMax = Infinity } = store;
  const target = options.isDryRun === true ? { batchBytesMax, batch: () => Promise.resolve() } : store;
  const run = new ImportRun(target, options);
  const textOf = (chunks: Chunks): Chunks => textChunks(chunks, options.source);
  const from = await run.findStart();
  await options.checkAhead?.(textOf, from.line);
  await run.begin(from);
  try {
    for await (const chunk of options.check?.(textOf(input), from.line) ?? textOf(input)) {
      options.signal?.throwIfAborted();
      await run.take(chunk);
    }
    await run.writeRest();
  } catch (error) {
    await run.stop();
    // If the signal has destroyed the input stream, the signal's reason is clearer than the stream's error.
    options.signal?.throwIfAborted();
    throw run.refusal ?? error;
  }
  return run.end();
}

class ImportRun {
  /** The error of the row that `writeRows` has refused. Its line precedes that of any other error. */
  refusal: NokvError | undefined;
  /** With `writeRows`, the line of each row of the current batch, and the position before it. */
  #origins: { readonly line: number; readonly before: ImportPosition }[] = [];
  /** The number of lines before the checkpoint that are invalid by themselves. */
  #replayedBad = 0;
  readonly #store: ImportStore;
  readonly #options: ImportOptions;
  readonly #write: WriteOptions;
  readonly #parse: (reader: LineReader) => ParsedLine;
  /** The checkpoint, or undefined if the store cannot keep one. */
  readonly #positions: ImportPositionStore | undefined;
  readonly #held: HeldHeads | undefined;
  readonly #imported: ImportedRows | undefined;
  /** Makes the collection ids of this import differ from those of other imports of the source. */
  #salt: number;
  readonly #chooseId: IdChooser = (collection) => storedIdOf(this.#store, collection, this.#salt, this.#write);
  /** The rows that the current batch has held back. */
  #heldNow: RowWrite[] = [];
  /** The lines of defined collections in the current batch, or in the current chunk of the replay. */
  readonly #definedNow: DefinedLine[] = [];
  /**
   * Reads the part of the source that an earlier run has imported, to check its rows and to find the heads that it
   * held.
   */
  readonly #replay = new LineReader(0, 0, 0);
  #reader = new LineReader(0, 0, 0);
  #from: ImportPosition = START;
  /** The position after the last line that was processed. Its `ordinal` is that of the last submitted batch. */
  #position: ImportPosition = START;
  /** The position up to which all batches have been written. */
  #written: ImportPosition = START;
  /** True once the import stops with an error. Unlike an interruption, that ends the reports of progress. */
  #isFailing = false;
  /** The number of already imported bytes that remain to be skipped, and the checksum of those skipped so far. */
  #skipBytes = 0;
  #skipCrc = 0;
  /** The batch that is being read. */
  #operations: RowWrite[] = [];
  #operationBytes = 0;
  /** The number of processed lines that no submitted batch covers yet. */
  #linesOpen = 0;
  #rows = 0;
  #bad = 0;
  #expired = 0;
  /** The batches in flight, oldest first. Their promises never reject. */
  #inFlight: { readonly bytes: number; readonly done: Promise<void> }[] = [];
  #inFlightBytes = 0;
  #failure: { readonly error: unknown } | undefined = undefined;

  constructor(store: ImportStore, options: ImportOptions) {
    const { durability, source, variant = '', columnFamily } = options;
    const { notes } = store;
    this.#store = store;
    this.#options = options;
    this.#write = durability === undefined ? {} : { durability };
    const { parse = parseLine, defined } = options;
    this.#parse = (reader) => {
      const row = parse(reader);
      defined?.versions.add(row, reader);
      return row;
    };
    if (options.hasCheckpoint !== false) {
      this.#positions = notes && new ImportPositionStore(notes, source + variant, columnFamily);
    }
    this.#imported = notes && new ImportedRows(notes, columnFamily, options.nowMs, options.isImported);
    this.#held = options.isHoldingHeads === true && columnFamily === 'default' ? new HeldHeads() : undefined;
    this.#salt = this.#held === undefined ? 0 : options.nowMs();
  }

  /** Determines the starting position. */
  async findStart(): Promise<ImportPosition> {
    const positions = this.#positions;
    if (positions !== undefined) positions.salt = this.#salt;
    const from = this.#options.isRestart ? START : ((await positions?.load()) ?? START);
    this.#salt = positions?.salt ?? this.#salt;
    return from;
  }

  /** Writes the starting position to all slots of the checkpoint. */
  async begin(from: ImportPosition): Promise<void> {
    const positions = this.#positions;
    if (positions !== undefined) await this.#store.batch(positions.reset(from), this.#write);
    this.#reader = new LineReader(from.offset, from.line, from.crc);
    this.#from = from;
    this.#position = from;
    this.#written = from;
    this.#skipBytes = from.offset;
    this.#rows = from.rows;
    this.#bad = from.bad;
    this.#expired = from.expired;
    await this.#options.onStart?.(from);
  }

  async take(chunk: Uint8Array): Promise<void> {
    const reader = this.#reader;
    const { batchBytes = BATCH_BYTES_DEFAULT } = this.#options;
    reader.push(this.#skipBytes === 0 ? chunk : await this.#skip(chunk));
    const { batchBytesMax = Infinity } = this.#store;
    while (reader.next()) {
      const row = this.#parse(reader);
      if (this.#operationBytes > 0 && this.#operationBytes + this.#sizeOf(row) > batchBytesMax) {
        await this.#submit();
      }
      this.#takeLine(row);
      if (this.#operationBytes >= batchBytes || this.#operations.length + this.#definedNow.length >= BATCH_ROWS) {
        await this.#submit();
      }
    }
    this.#options.onProgress?.(this.#written);
  }

  /** At the end of the source, writes the last batch, waits for all batches, and publishes the collections. */
  async writeRest(): Promise<void> {
    if (this.#skipBytes > 0) throw this.#changed('it is shorter now');
    if (this.#reader.finish()) this.#takeLine(this.#parse(this.#reader));
    await this.#submit();
    await this.#settle();
    this.#throwIfFailed();
    if (this.#held !== undefined) await this.#publish(this.#held);
    const { defined } = this.#options;
    await defined?.finish();
    const [{ rows, bad }, leftOut] = [this.#position, defined?.leftOut ?? 0];
    this.#position = { ...this.#position, rows: rows - leftOut, bad: bad + leftOut };
  }

  /**
   * Deletes the checkpoint of a complete import. An incomplete one keeps it, so that only a restart overwrites what has
   * changed.
   */
  async end(): Promise<ImportResult> {
    // The checkpoint counts the rows that `writeRows` has refused, but does not name them. The target may lack that
    // many rows.
    const refused = this.#options.writeRows === undefined ? 0 : this.#from.bad - this.#replayedBad;
    this.#imported?.checkComplete(this.#options.source, refused);
    await this.#forget();
    const { ordinal } = this.#position;
    return { from: this.#from, to: this.#position, batches: ordinal - this.#from.ordinal };
  }

  /** Writes the heads of the collections, or none of them if one is not whole and must not be skipped. */
  async #publish(held: HeldHeads): Promise<void> {
    const { source, isSkippingBad, signal } = this.#options;
    await held.chooseIds(this.#chooseId);
    const lacking = held.takeLacking();
    for (const { key, line, unusedId } of lacking) {
      const problem = `the source lacks elements of ${collectionName(key)}`;
      if (!isSkippingBad) throw lackingElements(source, line, problem, lacking.length);
      if (unusedId !== undefined) await dropUnowned(this.#store, unusedId, this.#write);
      this.#leaveOut(line, problem);
    }
    for (const id of held.takeUnusedCopies()) await dropUnowned(this.#store, id, this.#write);
    let some: Publication[] = [];
    for (const publication of held.publications()) {
      if (some.push(publication) < PUBLISH_COLLECTIONS) continue;
      signal?.throwIfAborted();
      await this.#publishSome(some);
      some = [];
    }
    await this.#publishSome(some);
  }

  async #publishSome(some: readonly Publication[]): Promise<void> {
    const { source, isSkippingBad } = this.#options;
    const states = await Promise.all(some.map((one) => stateOf(this.#store, one)));
    const rows: ParsedRow[] = [];
    for (const [i, { head, parent, isRenamed }] of some.entries()) {
      if (states[i] === 'ready') rows.push(...(head === undefined ? [parent] : [head, parent]));
      if (states[i] === 'ready' && head !== undefined) rows.push(...dueRowsOf(head, isRenamed, this.#options.nowMs()));
      if (states[i] !== 'gone' || head === undefined) continue;
      const problem = `${collectionName(head.key)} was deleted or renamed during the import`;
      // An interrupted run may have published the collection, and a client may have deleted it since.
      if (!isSkippingBad && this.#from.offset === 0) throw takenAway(source, head.line, problem);
      this.#leaveOut(head.line, problem);
    }
    if (rows.length > 0) {
      await this.#store.batch(
        rows.map((row) => storedWrite(this.#writeOf(row))),
        this.#write,
      );
    }
  }

  /** Counts a held head, or a row that has been refused, as a bad line instead of a row. */
  #leaveOut(line: number, problem: string): void {
    const { rows, bad } = this.#position;
    this.#position = { ...this.#position, rows: rows - 1, bad: bad + 1 };
    this.#options.onBadLine?.(line, problem);
  }

  async #forget(): Promise<void> {
    const positions = this.#positions;
    if (positions === undefined) return;
    // Closing would flush anyway. Flushing first means that the checkpoint still exists if the process is killed during
    // the flush.
    if (this.#position.offset - this.#from.offset >= FLUSH_BYTES_MIN) await positions.flush();
    await this.#store.batch(positions.clear(), this.#write);
  }

  /** After a failure, writes the lines that precede it and waits for the batches in flight. It never rejects. */
  async stop(): Promise<void> {
    this.#isFailing = this.#options.signal?.aborted !== true;
    try {
      await this.#submit();
    } catch {
      // The store accepts no more writes. The caller reports the original error instead of this one.
    }
    await this.#settle();
    if (this.#held?.hasElements === true && this.#position.ordinal > 0) this.#options.onElementsLeft?.();
  }

  /**
   * Returns the part of a chunk that has not been imported yet. @throws NokvError if the imported part of the source
   * has changed
   */
  async #skip(chunk: Uint8Array): Promise<Uint8Array> {
    const length = Math.min(this.#skipBytes, chunk.length);
    this.#skipCrc = crc32Of(chunk.subarray(0, length), this.#skipCrc);
    if (length === this.#skipBytes && this.#skipCrc !== this.#from.crc) {
      throw this.#changed('the part that was already imported has changed');
    }
    this.#skipBytes -= length;
    this.#replay.push(chunk.subarray(0, length));
    while (this.#replay.next()) this.#replayLine();
    if (this.#skipBytes === 0 && this.#replay.finish()) this.#replayLine();
    await this.#imported?.compare();
    await this.#options.defined?.replay(this.#definedNow.splice(0));
    return chunk.subarray(length);
  }

  #replayLine(): void {
    const [held, { line }] = [this.#held, this.#replay];
    const row = this.#parse(this.#replay);
    if (typeof row !== 'object') return;
    if ('problem' in row || (!this.#isExpired(row) && this.#problemOf(row) !== undefined)) this.#replayedBad++;
    if ('problem' in row) {
      held?.skip(undefined);
    } else if (this.#isExpired(row)) {
      this.#imported?.add(row, line, false);
    } else if (this.#problemOf(row) !== undefined) {
      held?.skip(row.key);
    } else {
      const defined = this.#options.defined?.lineOf(row, line);
      if (defined !== undefined) this.#definedNow.push(defined);
      const isHeld = defined ? defined.part.kind !== 'row' : held?.take(row, line, true) === true;
      this.#imported?.add(row, line, !isHeld);
    }
  }

  #changed(what: string): NokvError {
    const { source } = this.#options;
    return new NokvError('NOKV_CONFLICT', `Cannot continue import of ${source}: ${what}`, {
      hint: 'Import the same source as the interrupted run, or begin again with --restart',
      details: { source, offset: this.#from.offset, line: this.#from.line },
    });
  }

  /** Adds the reader's current line to the batch. @throws NokvError NOKV_INVALID for an invalid line */
  #takeLine(row: ParsedLine): void {
    const reader = this.#reader;
    if (typeof row === 'object' && 'problem' in row) this.#skipLine(row.problem);
    else if (typeof row === 'object') this.#takeRow(row);
    this.#linesOpen++;
    const { ordinal } = this.#position;
    const { offset, line, crc } = reader;
    const [rows, bad, expired] = [this.#rows, this.#bad, this.#expired];
    this.#position = { ordinal, offset, line, rows, bad, expired, crc };
  }

  #takeRow(row: ParsedRow): void {
    this.#imported?.supersede(row);
    if (this.#isExpired(row)) {
      this.#expired++;
      return;
    }
    const problem = this.#problemOf(row);
    if (problem !== undefined) {
      this.#skipLine(problem, row.key);
      return;
    }
    const defined = this.#options.defined?.lineOf(row, this.#reader.line);
    if (defined !== undefined) this.#definedNow.push(defined);
    else if (this.#held?.take(row, this.#reader.line) === true) this.#heldNow.push(this.#writeOf(row));
    else this.#operations.push(this.#writeOf(row));
    if (this.#options.writeRows !== undefined) this.#origins.push({ line: this.#reader.line, before: this.#position });
    this.#operationBytes += this.#sizeOf(row);
    this.#rows++;
  }

  /**
   * Returns an upper bound for the size of the current line's row. Only a collection or an encoding makes a row longer
   * than its line.
   */
  #sizeOf(row: ParsedLine): number {
    const lineBytes = this.#reader.end - this.#reader.start;
    if (typeof row !== 'object' || 'problem' in row) return lineBytes;
    return Math.max(lineBytes, row.key.length + row.value.length);
  }

  #isExpired({ expiresAt }: ParsedRow): boolean {
    return expiresAt > 0 && expiresAt <= this.#options.nowMs();
  }

  /** Returns why the store cannot take a row, or undefined. */
  #problemOf({ key, value, isRedis }: ParsedRow): string | undefined {
    const { notes, batchBytesMax = Infinity } = this.#store;
    if (isRedis === true && notes === undefined) return 'this store cannot hold the empty key of Redis';
    const bytes = (isRedis === true ? REDIS_EMPTY_KEY : key).length + value.length;
    return bytes > batchBytesMax ? `its ${bytes} bytes exceed ${batchBytesMax}` : undefined;
  }

  #writeOf({ key, value, expiresAt, isPermanent, isRedis }: ParsedRow): RowWrite {
    const notes = isRedis === true ? this.#store.notes : undefined;
    const { columnFamily } = notes ?? this.#options;
    const put = {
      type: 'put' as const,
      key: notes === undefined ? key : REDIS_EMPTY_KEY,
      value,
      columnFamily,
    };
    return expiresAt === 0 && isPermanent !== true ? put : { ...put, expiresAt };
  }

  #skipLine(problem: string, key?: ParsedRow['key']): void {
    const { source, isSkippingBad, onBadLine } = this.#options;
    const { line } = this.#reader;
    if (!isSkippingBad) {
      throw new NokvError('NOKV_INVALID', `Cannot import line ${line} of ${source}: ${problem}`, {
        hint: fixOfMisreadFile(problem) ?? hintOfBadLine(this.#options),
        details: { source, line, offset: this.#position.offset },
      });
    }
    this.#bad++;
    this.#held?.skip(key);
    onBadLine?.(line, problem);
  }

  /** Submits the batch that has been read, as soon as the limits on batches in flight allow it. */
  async #submit(): Promise<void> {
    if (this.#linesOpen === 0) return;
    const bytes = this.#operationBytes;
    await this.#check()
      .then(() => this.#writeRows())
      .catch((error: unknown) => {
        this.#failure ??= { error };
      });
    // `load` is neither atomic nor ordered with `batch`, so a batch that depends on earlier rows runs alone, after they
    // have succeeded.
    const isAlone = this.#store.load !== undefined && this.#operations.some(dependsOnOtherRows);
    await (isAlone ? this.#settle() : this.#makeRoom(bytes));
    this.#throwIfFailed();
    this.#position = { ...this.#position, ordinal: this.#position.ordinal + 1 };
    const load = isAlone ? undefined : this.#store.load;
    const operations = this.#operations.map(storedWrite);
    this.#operations = [];
    this.#operationBytes = 0;
    this.#linesOpen = 0;
    const writing = load === undefined ? this.#writeBatch(operations, bytes) : this.#loadBatch(load, operations);
    const done = this.#reportAfter(writing).catch((error: unknown) => {
      this.#failure ??= { error };
    });
    this.#inFlight.push({ bytes, done });
    this.#inFlightBytes += bytes;
    if (isAlone) await this.#settle();
    if (this.refusal !== undefined) throw this.refusal;
  }

  /** Reports the current position when this batch and all earlier ones, which may finish later, have been written. */
  async #reportAfter(writing: Promise<unknown>): Promise<void> {
    const [position, previous] = [this.#position, this.#inFlight.at(-1)?.done];
    await writing;
    await previous;
    if (this.#failure !== undefined || this.refusal !== undefined || this.#isFailing) return;
    this.#written = position;
    this.#options.onProgress?.(position);
  }

  /**
   * Passes the rows of the batch to `writeRows`, if there is one. The position then ends before the row that stops the
   * import.
   */
  async #writeRows(): Promise<void> {
    const { writeRows, isSkippingBad, source } = this.#options;
    if (writeRows === undefined) return;
    // A checkpoint within this batch has the batch's ordinal, and counts only if the checkpoint of the previous batch
    // is stored.
    await this.#settle();
    this.#throwIfFailed();
    const origins = this.#origins.splice(0);
    const checkpointAfter: CheckpointAfter = (count, refused) => {
      const at = origins[count]?.before ?? this.#position;
      const ordinal = this.#position.ordinal + 1;
      return this.#positions?.put({
        ...at,
        ordinal,
        rows: at.rows - refused,
        bad: at.bad + refused,
      });
    };
    const refusals = await writeRows(this.#operations.splice(0), isSkippingBad, checkpointAfter);
    let leftOut = 0;
    for (const [i, { line, before }] of origins.entries()) {
      const cause = refusals.get(i);
      if (cause === undefined) continue;
      const problem = cause.message.replace(/^Cannot/, 'cannot');
      if (!stopsImport(cause, isSkippingBad)) {
        leftOut++;
        this.#rows--;
        this.#bad++;
        this.#leaveOut(line, problem);
        continue;
      }
      this.#position = { ...before, rows: before.rows - leftOut, bad: before.bad + leftOut };
      const code = hasCode(cause, 'NOKV_DUPLICATE') ? 'NOKV_DUPLICATE' : 'NOKV_INVALID';
      this.refusal = new NokvError(code, `Cannot import line ${line} of ${source}: ${problem}`, {
        hint: hintOfBadLine(this.#options),
        details: { ...cause.details, source, line, offset: before.offset },
      });
    }
  }

  async #check(): Promise<void> {
    const heads = this.#heldNow.splice(0);
    const lines = this.#definedNow.splice(0);
    await this.#options.checkBatch?.(this.#operations.concat(heads));
    for (const row of (await this.#options.defined?.write(lines)) ?? []) this.#operations.push(this.#writeOf(row));
    if (this.#held?.isEmpty !== false) return;
    this.#operations = await this.#held.withStoredIds(this.#operations, this.#chooseId);
  }

  /**
   * Returns the write of the current position. The checkpoint stays before a row that an index has not accepted yet.
   */
  #checkpoint(): RowWrite | undefined {
    return this.#options.defined?.isBehind === true ? undefined : this.#positions?.put(this.#position);
  }

  /**
   * Writes a batch together with its position. If a large row leaves no room for the position, it follows in a second
   * write.
   */
  async #writeBatch(operations: RowWrite[], bytes: number): Promise<void> {
    const { batchBytesMax = Infinity } = this.#store;
    const position = this.#checkpoint();
    const isLarge = bytes + POSITION_BYTES_MAX > batchBytesMax;
    if (position !== undefined && !isLarge) operations.push(position);
    await this.#store.batch(operations, this.#write);
    if (position !== undefined && isLarge) await this.#store.batch([position], this.#write);
  }

  /** Writes a batch that need not be atomic. Its position follows when all its rows are durable. */
  async #loadBatch(load: NonNullable<RowStore['load']>, operations: RowWrite[]): Promise<void> {
    const position = this.#checkpoint();
    await load(operations);
    if (position !== undefined) await load([position]);
  }

  /**
   * Waits until fewer than POSITION_SLOTS batches are in flight, because the next batch overwrites the oldest position.
   */
  async #makeRoom(bytes: number): Promise<void> {
    for (let oldest = this.#inFlight[0]; oldest !== undefined; oldest = this.#inFlight[0]) {
      const isFull = this.#inFlight.length >= POSITION_SLOTS;
      if (!isFull && this.#inFlightBytes + bytes <= IN_FLIGHT_BYTES_MAX) break;
      await oldest.done;
      this.#inFlight.shift();
      this.#inFlightBytes -= oldest.bytes;
    }
    assert(this.#inFlight.length < POSITION_SLOTS, 'import: a position is replaced too early');
  }

  async #settle(): Promise<void> {
    await Promise.all(this.#inFlight.map(({ done }) => done));
    this.#inFlight = [];
    this.#inFlightBytes = 0;
  }

  #throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure.error;
  }
}

function hintOfBadLine({ badLineHint, isDryRun, hasCheckpoint }: ImportOptions): string {
  if (badLineHint !== undefined) return badLineHint;
  if (isDryRun === true) return 'Nothing was written. Correct the line, or give --skip-bad to count all bad lines';
  return `Correct the line and run the import again${hasCheckpoint === false ? '' : ', which continues there'}; or give --skip-bad`;
}

const collectionName = (key: Uint8Array): string => `the Redis collection ${shownKey(encodeKey(FAMILY_DEFAULT, key))}`;

function takenAway(source: string, line: number, problem: string): NokvError {
  return new NokvError('NOKV_CONFLICT', `Cannot import line ${line} of ${source}: ${problem}`, {
    hint: 'Another import has written the same collection. Import one source at a time, and begin again with --restart',
    details: { source, line },
  });
}

function lackingElements(source: string, line: number, problem: string, count: number): NokvError {
  const others = count > 1 ? `, and of ${count - 1} more` : '';
  return new NokvError('NOKV_INVALID', `Cannot import line ${line} of ${source}: ${problem}${others}`, {
    hint:
      'No large collection was imported, but all other rows were. The source was cut off, or is a key range from an earlier release. ' +
      'Export again and import with --restart, or give --skip-bad to import the collections that are whole',
    details: { source, line, collections: count },
  });
}
