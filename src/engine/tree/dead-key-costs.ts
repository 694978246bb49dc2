/**
 * Counts what the dead keys of each table and memtable have cost scans, expressed in seeks. A memtable is known by the
 * file number of its WAL segment. The scheduler rewrites a file once scans have paid for that (compaction/picker.ts).
 */

/** The listener is called after this many seeks, because a pick takes time. */
const REPORT_SEEKS = 1024;

export class DeadKeyCosts {
  /** The seeks by file number. It stays empty without a listener, because only the listener's side removes entries. */
  readonly seeks = new Map<number, number>();
  /** It runs in the middle of a read, so it must not change the tree. */
  listener: (() => void) | undefined = undefined;
  #unreported = 0;

  add(fileNumber: number, seeks: number): void {
    if (this.listener === undefined) return;
    this.seeks.set(fileNumber, (this.seeks.get(fileNumber) ?? 0) + seeks);
    this.#unreported += seeks;
    if (this.#unreported < REPORT_SEEKS) return;
    this.#unreported = 0;
    this.listener();
  }

  /** Passes the seeks of a flushed memtable on to its table, which still has the dead keys. */
  inherit(logNumber: number, fileNumber: number): void {
    const seeks = this.seeks.get(logNumber);
    if (seeks !== undefined) this.seeks.set(fileNumber, seeks);
  }

  /** Forgets the files that are gone. */
  prune(isLive: (fileNumber: number) => boolean): void {
    for (const fileNumber of this.seeks.keys()) if (!isLive(fileNumber)) this.seeks.delete(fileNumber);
  }
}
