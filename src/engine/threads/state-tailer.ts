/** Rebuilds the read state of a database in a reader thread, from the messages that the writer thread posts. */

import type { Env, ThreadChannel } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { BlockCache } from '../cache/block-cache.js';
import { FrugalFs } from '../files/frugal-fs.js';
import { FixedManifest } from '../manifest/fixed-manifest.js';
import { EMPTY_VERSION, type Version } from '../manifest/version.js';
import { LoggedMemtable } from '../memtable/logged-memtable.js';
import { Memtable } from '../memtable/memtable.js';
import { deadRangeSettings } from '../read-state/dead-ranges.js';
import { ReadState } from '../read-state/read-view.js';
import { readerFilesMax } from '../shared/file-budget.js';
import type { DbHandle, SharedMemtable, StateMessage } from '../shared/messages.js';
import type { ReadControl } from '../shared/read-control.js';
import { prefixRulesFor } from '../sst/prefix-filters.js';
import { ScanPruning } from '../sst/scan-pruning.js';
import type { TableCache } from '../sst/table-cache.js';
import type { TableMeta } from '../sst/table-meta.js';
import { Tree } from '../tree/tree.js';

/** The writer owns the arenas, so a reader has nothing to release. */
const NO_POOL = { release: (): void => undefined };
const NO_MANIFEST = { fileNumber: 0, path: '', tail: { bytes: 0, chain: 0, tornBytes: 0 } };

export interface TailerOptions {
  readonly cacheBytes: number;
  readonly tableCache: TableCache;
}

export class StateTailer {
  readonly blockCache: BlockCache;
  /** The epoch of `state`, or 0 before the first state is installed. */
  epoch = 0;
  /** Called when a message arrives between reads. */
  onReceived: () => void = () => undefined;
  readonly #env: Env;
  readonly #handle: DbHandle;
  readonly #options: TailerOptions;
  readonly #control: ReadControl;
  readonly #frugal: FrugalFs;
  readonly #manifest = new FixedManifest(NO_MANIFEST, EMPTY_VERSION);
  /** Created with the first state. */
  #tree: Tree | undefined = undefined;
  #state: ReadState | undefined = undefined;
  #metas = new Map<number, TableMeta>();
  /** The attached memtables by WAL segment number. */
  #memtables = new Map<number, LoggedMemtable>();
  /** The newest state that has been received but not installed yet. */
  #next: StateMessage | undefined = undefined;

  constructor(env: Env, handle: DbHandle, options: TailerOptions, control: ReadControl) {
    this.blockCache = new BlockCache(options.cacheBytes, env.memory);
    this.#env = env;
    this.#handle = handle;
    this.#options = options;
    this.#control = control;
    this.#frugal = new FrugalFs(env.fs, { claim: (wanted) => this.#claimFiles(wanted) });
  }

  /** The current state. Requires that `takeOver` has installed one. */
  get state(): ReadState {
    return this.#state as ReadState;
  }

  get tree(): Tree {
    return this.#tree as Tree;
  }

  /** Handles a message that the event loop delivers from the channel. */
  receive(message: unknown): void {
    this.#note(message);
    this.onReceived();
  }

  /** Records a posted state, which `takeOver` installs later. */
  #note(message: unknown): void {
    const next = message as StateMessage;
    if (typeof next !== 'object' || next.epoch === this.epoch) return;
    // Ignore deltas until the first full state arrives. They were meant for other readers.
    if (!next.isWhole && this.#metas.size === 0 && this.#memtables.size === 0) return;
    this.#noteTables(next);
    this.#noteMemtables(next);
    this.#next = next;
  }

  /**
   * Installs the newest posted state. The caller must have pinned it with ReadControl.hold.
   * @throws CorruptionError, IoError. The previous state then stays in use.
   */
  takeOver(channel: ThreadChannel): void {
    for (let message = channel.take(); message !== undefined; message = channel.take()) {
      this.#note(message);
    }
    const next = this.#next;
    if (next === undefined) return;
    const version = { ...EMPTY_VERSION, levels: this.#levelsOf(next), valueLog: next.valueLog };
    this.#manifest.replace(NO_MANIFEST, version);
    if (this.#tree === undefined) this.#tree = this.#openTree();
    else this.#tree.follow();
    const [active, ...sealed] = next.memtables.map(({ logNumber }) => this.#memtable(logNumber));
    const origin = this.#state?.deadRanges ?? deadRangeSettings(this.#env, this.#tree.reads.gate, false);
    this.#state = new ReadState(active as LoggedMemtable, sealed, this.#tree.current, undefined, origin);
    this.epoch = next.epoch;
    this.#next = undefined;
    this.trimFiles();
  }

  /** Picks up the range tombstones that the writer has added to the memtables. Must be called before each read. */
  refreshRangeTombstones(): void {
    const { active, sealed } = this.state;
    active.memtable.refreshRangeTombstones();
    for (let i = 0; i < sealed.length; i++) {
      (sealed[i] as LoggedMemtable).memtable.refreshRangeTombstones();
    }
  }

  /** Closes the files beyond this reader's share, which shrinks when other readers come. */
  trimFiles(): void {
    this.#frugal.trim();
  }

  close(): void {
    this.#tree?.close();
  }

  #claimFiles(wanted: number): number {
    const { openFilesMax = Infinity } = this.#env.host;
    const databaseFiles = this.#metas.size + this.#manifest.version.valueLog.size;
    const share = readerFilesMax(openFilesMax, databaseFiles, this.#control.otherReaders());
    const granted = Math.min(wanted, share);
    this.#control.noteOpenFiles(granted);
    return granted;
  }

  #openTree(): Tree {
    const { prefixFilters, workdir } = this.#handle;
    return new Tree({
      env: this.#env,
      frugal: this.#frugal,
      workdir,
      manifest: this.#manifest,
      blockCache: this.blockCache,
      tableCache: this.#options.tableCache,
      pruning: new ScanPruning(prefixRulesFor(prefixFilters)),
      isReadOnly: true,
    });
  }

  #noteTables({ levels, metas }: StateMessage): void {
    const known = this.#metas;
    for (const meta of metas) known.set(meta.fileNumber, meta);
    const named = new Set(levels.flat());
    for (const fileNumber of known.keys()) if (!named.has(fileNumber)) known.delete(fileNumber);
  }

  #levelsOf({ levels }: StateMessage): Version['levels'] {
    return levels.map((numbers) => numbers.map((number) => this.#metas.get(number) as TableMeta));
  }

  #noteMemtables({ memtables }: StateMessage): void {
    const named = new Map<number, LoggedMemtable>();
    for (const one of memtables) {
      named.set(one.logNumber, this.#memtables.get(one.logNumber) ?? this.#attach(one));
    }
    this.#memtables = named;
  }

  #attach({ descriptor, logNumber, minValueLog }: SharedMemtable): LoggedMemtable {
    // Releases up to 0.7.0 have the same SHARED_FORMAT, but share no journal.
    if (descriptor?.journal === undefined) {
      throw new NokvError('NOKV_INVALID', 'Cannot attach: the database was opened by another version of nokv');
    }
    const memtable = Memtable.attach(descriptor, this.#control);
    return new LoggedMemtable(memtable, logNumber, undefined, NO_POOL, minValueLog, 0);
  }

  #memtable(logNumber: number): LoggedMemtable {
    return this.#memtables.get(logNumber) as LoggedMemtable;
  }
}
