/**
 * The addresses of the other stores. The book starts with the configured addresses, and region metadata fills the gaps.
 * An address that a store announces for itself overrides both.
 */

import { isAddress } from '../../rpc/address.js';
import type { StoreAddress } from '../../rpc/messages/status.js';
import type { Transport } from '../../rpc/services.js';

/** Bounds the book, because any caller may claim to be a store. */
const STORES_MAX = 1000;

export class AddressBook {
  readonly #transport: Transport;
  readonly #storeId: number;
  /** The ids of the configured stores. `list` always includes them. */
  readonly #configured: ReadonlySet<number>;
  readonly #addresses: Map<number, string>;
  readonly #former = new Map<number, string>();
  #banned: readonly number[] = [];

  constructor(transport: Transport, storeId: number, configured: ReadonlyMap<number, string>) {
    this.#transport = transport;
    this.#storeId = storeId;
    this.#configured = new Set(configured.keys());
    this.#addresses = new Map(configured);
  }

  /** Returns '' if the address is unknown. */
  addressOf(storeId: number): string {
    return this.#addresses.get(storeId) ?? '';
  }

  isConnected(storeId: number): boolean {
    return storeId !== this.#storeId && this.#transport.isConnected(storeId);
  }

  /** The ids of all other known stores. */
  get others(): readonly number[] {
    return [...this.#addresses.keys()].filter((id) => id !== this.#storeId);
  }

  /**
   * Sets the address of a store and connects to it. Returns false if the address is invalid, the store is banned or the
   * book is full.
   */
  learn(storeId: number, address: string): boolean {
    if (storeId === this.#storeId || address === this.addressOf(storeId)) return true;
    if (this.#banned.includes(storeId)) return false;
    if (!isAddress(address) || this.#addresses.size >= STORES_MAX) return false;
    if (this.#addresses.has(storeId)) this.#former.set(storeId, this.addressOf(storeId));
    this.#addresses.set(storeId, address);
    this.#transport.setAddress(storeId, address);
    return true;
  }

  /** Forgets the banned stores, and refuses their addresses from now on. */
  ban(storeIds: readonly number[]): void {
    if (storeIds === this.#banned) return;
    this.#banned = storeIds;
    for (const storeId of storeIds) {
      this.#addresses.delete(storeId);
      this.#former.delete(storeId);
      this.#transport.forget?.(storeId);
    }
  }

  /**
   * The previous address of each store that has announced another one, until repair/duplicate-stores.ts has checked it.
   */
  get formerAddresses(): ReadonlyMap<number, string> {
    return this.#former;
  }

  forgetFormer(storeId: number): void {
    this.#former.delete(storeId);
  }

  /** Adds the addresses from region metadata for the stores that are still unknown. */
  fill(addresses: ReadonlyMap<number, string>): void {
    for (const [storeId, address] of addresses) {
      if (!this.#addresses.has(storeId)) this.learn(storeId, address);
    }
  }

  /**
   * The addresses for clients, with this store first. A store is listed if it is configured, is in `storeIds`, or is
   * connected.
   */
  list(storeIds: ReadonlySet<number>): StoreAddress[] {
    const isOwn = (id: number): number => Number(id === this.#storeId);
    return [...this.#addresses]
      .filter(([id]) => this.#configured.has(id) || storeIds.has(id) || this.isConnected(id))
      .map(([storeId, address]) => ({ storeId, address }))
      .sort((a, b) => isOwn(b.storeId) - isOwn(a.storeId));
  }
}
