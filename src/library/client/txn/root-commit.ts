/**
 * Completes the writes that a transaction has made through the root (src/library/handles/root). They need reads, for
 * which `put` and `clear` cannot wait: a claimed key must not lie in a collection, and a range delete must name the
 * root's keys.
 */

import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import type { RowRange } from '../../../base/key-range.js';
import { FAMILY_LOCK } from '../../../base/rows/family-bytes.js';
import { foreignSpanOf } from '../../../base/rows/foreign-keys.js';
import type { ByteReads } from '../../handles/backend.js';
import { claimedKeyOf, claimKeyOf, CLAIMS_RANGE, RootKeys } from '../../handles/root/root-keys.js';
import { run } from '../../handles/root/steps.js';
import type { OwnWrite } from './own-write.js';
import type { RootWrites } from './transaction.js';
import type { WriteBuffer } from './write-buffer.js';

export class DeferredRootWrites implements RootWrites {
  readonly #client: ByteReads;
  readonly #writes: WriteBuffer;

  constructor(client: ByteReads, writes: WriteBuffer) {
    this.#client = client;
    this.#writes = writes;
  }

  isOwn({ family, key }: OwnWrite): boolean {
    if (foreignSpanOf(family, key) === undefined) return true;
    const claim = this.#writes.find(FAMILY_LOCK, claimKeyOf(family, key));
    return claim?.type === 'put' && claim.value.length > 0;
  }

  deleteKeys(range: RowRange): void {
    for (const write of this.#writes.within(range.family, range)) {
      if (write.type === 'put' && this.isOwn(write)) this.#delete(write.family, write.key);
    }
    this.#writes.deleteRootKeys(range);
  }

  async owns(family: number, key: Uint8Array): Promise<boolean> {
    return run(new RootKeys(this.#client, family).owns(key));
  }

  async finish(): Promise<void> {
    const writes = this.#writes;
    for (const claim of writes.within(FAMILY_LOCK, CLAIMS_RANGE)) {
      if (claim.type !== 'put' || claim.value.length === 0) continue;
      const { family, key } = claimedKeyOf(claim.key);
      await run(new RootKeys(this.#client, family).mustBeFree(key));
    }
    for (const range of writes.rootDeleted.list) {
      const { family } = range;
      for (const { key } of await run(new RootKeys(this.#client, family).rowsIn(range, { keysOnly: true }))) {
        const later = writes.find(family, key);
        if (later === undefined) this.#delete(family, key);
        else if (later.type === 'put' && later.update !== undefined) this.#applyToNoRow(later);
      }
    }
  }

  #delete(family: number, key: Uint8Array): void {
    this.#writes.add({ type: 'del', family, key });
    if (foreignSpanOf(family, key) === undefined) return;
    const claim = { family: FAMILY_LOCK, key: claimKeyOf(family, key), value: EMPTY_BYTES };
    this.#writes.add({ type: 'put', ...claim, ttlMs: 0, expiresAt: 0 });
  }

  /** The buffer combines an update with the delete before it. */
  #applyToNoRow(update: OwnWrite): void {
    this.#writes.add({ type: 'del', family: update.family, key: update.key });
    this.#writes.add(update);
  }
}
