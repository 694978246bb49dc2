/** Keeps the process alive while a member's caller waits for something. An idle member lets its process exit. */

import type { MemberSite } from '../../../base/env.js';

export class KeepAlive {
  readonly #site: MemberSite;
  #waits = 0;

  constructor(site: MemberSite) {
    this.#site = site;
  }

  begin(): void {
    if (this.#waits++ === 0) this.#site.keepAlive(true);
  }

  end(): void {
    if (--this.#waits === 0) this.#site.keepAlive(false);
  }

  async during<T>(wait: Promise<T>): Promise<T> {
    this.begin();
    try {
      return await wait;
    } finally {
      this.end();
    }
  }
}
