/**
 * The network of `createNodeEnv`. It loads node-net.ts on first use, because an embedded database never needs that
 * code.
 */

import type { Listener, Log, Net, SocketOwners } from '../../base/env.js';
import { isShortOfDescriptors } from './descriptor-budget.js';
import type { NodeNet } from './node-net.js';

export class LazyNet implements Net {
  readonly #log: Log;
  #net: NodeNet | undefined = undefined;

  constructor(log: Log) {
    this.#log = log;
  }

  get isShortOfDescriptors(): boolean {
    return isShortOfDescriptors();
  }

  async listen(...args: Parameters<NodeNet['listen']>): Promise<Listener> {
    return (this.#net ?? (await this.#load())).listen(...args);
  }

  async dial(...args: Parameters<NodeNet['dial']>): Promise<void> {
    return (this.#net ?? (await this.#load())).dial(...args);
  }

  async socketOwners(): Promise<SocketOwners | undefined> {
    return (await import('./socket-owners.js')).openSocketOwners();
  }

  /** Concurrent first calls get the same instance, whose connections share buffers and name lookups. */
  async #load(): Promise<NodeNet> {
    const { NodeNet } = await import('./node-net.js');
    return (this.#net ??= new NodeNet(this.#log));
  }
}
