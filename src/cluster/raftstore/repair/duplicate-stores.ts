/**
 * Raises an alarm while two processes run under one store id. The second one normally refuses to start
 * (server/store/duplicate-store.ts), but it cannot know of the first during a partition. Other stores then see the id
 * announce a new address while the old one still answers.
 */

import { nodeNameOf } from '../../rpc/messages/alarm-text.js';
import type { RepairHost } from './repair-host.js';

export class DuplicateStores {
  readonly #host: RepairHost;
  #isChecking = false;

  constructor(host: RepairHost) {
    this.#host = host;
  }

  /** Checks each store whose address has changed, until only one process is left. */
  round(): void {
    if (this.#isChecking || this.#host.book.formerAddresses.size === 0) return;
    this.#isChecking = true;
    void this.#check().finally(() => (this.#isChecking = false));
  }

  async #check(): Promise<void> {
    const { book, regions } = this.#host;
    const duplicates: string[] = [];
    for (const [storeId, former] of [...book.formerAddresses]) {
      const current = book.addressOf(storeId);
      const first = await this.#announcedAt(storeId, former);
      const second = first && (await this.#announcedAt(storeId, current));
      // One process that is reachable under two names announces the same address under both.
      if (first && second && first !== second) {
        duplicates.push(`${nodeNameOf(storeId)} answers at ${former} and at ${current}`);
        continue;
      }
      // If the newcomer has gone, clients must find the store at its former address again.
      const isGone = first !== undefined && first !== current && second === undefined;
      if (isGone && book.addressOf(storeId) === current) book.learn(storeId, former);
      book.forgetFormer(storeId);
    }
    if (duplicates.length === 0) regions.alarms.clear('duplicate-store');
    else regions.alarms.raise('duplicate-store', duplicates.join(', '));
  }

  async #announcedAt(storeId: number, address: string): Promise<string | undefined> {
    const status = await this.#host.call(storeId, { kind: 'status' }, 0, address);
    return status?.stores.find((store) => store.storeId === storeId)?.address;
  }
}
