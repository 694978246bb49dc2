/**
 * Sorts the changes of a round by version, in bounded memory. When they do not fit, the sorter drops the latest versions and lowers
 * `upTo`, so that it always holds all changes that it was given up to that version. It never divides a version.
 */
import { MIB } from '../../base/limits.js';
import type { ChangedRow } from '../../rpc/messages/changes.js';
import type { FamilyPage } from './round-reader.js';

export interface FamilyChange extends ChangedRow {
  readonly family: number;
}

/** The heap that the objects of one change take. */
const CHANGE_BYTES = 320;
/** A cut keeps this share of the limit, so that the next one is not due at once. */
const KEPT_SHARE = 0.75;

export const bytesOf = ({ key, value }: ChangedRow): number =>
  CHANGE_BYTES + key.length + (value?.length ?? 0);

/** A view would keep its whole response in memory. A large value is most of its response anyway. */
const own = (bytes: Uint8Array): Uint8Array => (bytes.length < MIB ? new Uint8Array(bytes) : bytes);

export class ChangeSorter {
  readonly #bytesMax: number;
  readonly #changes: FamilyChange[] = [];
  /** The size at which the next cut is due. It exceeds the limit only if one version does. */
  #cutAtBytes: number;
  bytes = 0;
  upTo: number;

  constructor(upTo: number, bytesMax: number) {
    this.upTo = upTo;
    this.#bytesMax = bytesMax;
    this.#cutAtBytes = bytesMax;
  }

  add({ family, rows }: FamilyPage): void {
    for (const row of rows) {
      const { version, key, value, expiresAt } = row;
      if (version > this.upTo) continue;
      this.#changes.push({ family, version, key: own(key), value: value && own(value), expiresAt });
      this.bytes += bytesOf(row);
      if (this.bytes > this.#cutAtBytes) this.#cut();
    }
  }

  sorted(): readonly FamilyChange[] {
    return this.#changes.sort((a, b) => a.version - b.version);
  }

  #cut(): void {
    const changes = this.sorted();
    const keptMax = KEPT_SHARE * this.#bytesMax;
    let [bytes, count, keptBytes] = [0, 0, 0];
    for (const [i, change] of changes.entries()) {
      bytes += bytesOf(change);
      if (bytes > keptMax && count > 0) break;
      if (changes[i + 1]?.version !== change.version) [count, keptBytes] = [i + 1, bytes];
    }
    const dropped = changes[count];
    if (dropped !== undefined) this.upTo = dropped.version - 1;
    this.#changes.length = count;
    this.bytes = keptBytes;
    this.#cutAtBytes = Math.max(this.#bytesMax, keptBytes / KEPT_SHARE);
  }
}
