/** Short words for tests of the size limit. */

import type { Peer, Peers } from '../push/peers.js';

/** With a key of four bytes, this value makes a key of 1,000 bytes. */
export const VALUE = 'v'.repeat(932);
export const OOM = "OOM command not allowed when used memory > 'maxmemory'.";

/** Returns the keys with this letter and the three digits of `from` and the following numbers. */
export function keys(letter: string, count: number, from = 0): string[] {
  return Array.from({ length: count }, (_, i) => letter + String(from + i).padStart(3, '0'));
}

export function setAll(client: Peer, names: readonly string[], options = ''): Promise<string> {
  return client.ask(...names.map((key) => `SET ${key} ${VALUE}${options}`));
}

export async function existing(client: Peer, names: readonly string[]): Promise<number> {
  return Number(await client.ask(`EXISTS ${names.join(' ')}`));
}

export async function infoField(client: Peer, name: string): Promise<string | undefined> {
  return new RegExp(`^${name}:(.*)$`, 'm').exec(await client.ask('INFO memory stats'))?.[1];
}

/** Lets the gateway work until it has measured a size that `isRight` accepts. */
export async function untilUsed({ gateway, step }: Peers, isRight: (bytes: number) => boolean): Promise<void> {
  while (gateway.sizeLimit?.isMeasuring !== false || !isRight(gateway.sizeLimit.usedBytes)) await step();
}
