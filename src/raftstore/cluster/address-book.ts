/**
 * Where the other stores are, as this one knows now. It starts with what its operator wrote, then come the rows of its regions; a store
 * that says itself where it is counts more than both.
 */
import { isAddress } from '../../rpc/address.js';
import type { StoreAddress } from '../../rpc/messages/calls.js';
import type { Transport } from '../../rpc/services.js';

/** Of whoever says that it is a store. */
const STORES_MAX = 1000;

export class AddressBook {
  readonly #transport: Transport;
  readonly #storeId: number;
  /** By an operator: these belong to the cluster whatever happens. */
  readonly #given: ReadonlySet<number>;
  readonly #addresses: Map<number, string>;

  constructor(transport: Transport, storeId: number, given: ReadonlyMap<number, string>) {
    this.#transport = transport;
    this.#storeId = storeId;
    this.#given = new Set(given.keys());
    this.#addresses = new Map(given);
  }

  /** '': not known. */
  addressOf(storeId: number): string {
    return this.#addresses.get(storeId) ?? '';
  }

  isConnected(storeId: number): boolean {
    return storeId !== this.#storeId && this.#transport.isConnected(storeId);
  }

  /** Store ids. */
  get others(): readonly number[] {
    return [...this.#addresses.keys()].filter((id) => id !== this.#storeId);
  }

  /** False: it is no address. */
  learn(storeId: number, address: string): boolean {
    if (storeId === this.#storeId || address === this.addressOf(storeId)) return true;
    if (!isAddress(address) || this.#addresses.size >= STORES_MAX) return false;
    this.#addresses.set(storeId, address);
    this.#transport.reach(storeId, address);
    return true;
  }

  /** What a row says counts where nothing is known. */
  fill(addresses: ReadonlyMap<number, string>): void {
    for (const [storeId, address] of addresses) {
      if (!this.#addresses.has(storeId)) this.learn(storeId, address);
    }
  }

  /** For clients, the own one first. A store that was removed is left out when it is gone. */
  list(members: ReadonlySet<number>): StoreAddress[] {
    const isOwn = (id: number): number => Number(id === this.#storeId);
    return [...this.#addresses]
      .filter(([id]) => this.#given.has(id) || members.has(id) || this.isConnected(id))
      .map(([storeId, address]) => ({ storeId, address }))
      .sort((a, b) => isOwn(b.storeId) - isOwn(a.storeId));
  }
}
