import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { type Addresses, LookupQueue, NameResolver } from '../../../src/env/net/name-resolver.js';

const SLOW_MS = 2;
const at = (address: string): Addresses => [{ address, family: 4 }];
const failure = (code: string): Error => Object.assign(new Error(code), { code });

/** A resolver whose lookups end when the test says so. */
class FakeDns {
  readonly started: string[] = [];
  readonly running = new Map<string, (result: Addresses | Error) => void>();
  readonly queue = new LookupQueue((name) => {
    this.started.push(name);
    return new Promise((resolve, reject) => {
      this.running.set(name, (result) => (result instanceof Error ? reject(result) : resolve(result)));
    });
  }, SLOW_MS);
  readonly resolver = new NameResolver(this.queue, SLOW_MS);

  /** Resolves to the addresses or the error code. */
  resolve(name: string, resolver = this.resolver): Promise<unknown> {
    return resolver.resolve(name).catch((error: unknown) => (error as NodeJS.ErrnoException).code);
  }

  end(name: string, result: Addresses | Error): void {
    this.running.get(name)!(result);
    this.running.delete(name);
  }
}

describe('NameResolver', () => {
  it('resolves other names while the reconnects to a slow one share its lookup', async () => {
    const dns = new FakeDns();
    const other = new NameResolver(dns.queue);
    const dead = [dns.resolve('dead'), dns.resolve('dead'), dns.resolve('dead', other)];
    const live = dns.resolve('live');
    expect(dns.started).toEqual(['dead', 'live']);
    dns.end('live', at('127.0.0.1'));
    expect(await live).toEqual(at('127.0.0.1'));
    dns.end('dead', failure('EAI_AGAIN'));
    expect(await Promise.all(dead)).toEqual(['EAI_AGAIN', 'EAI_AGAIN', 'EAI_AGAIN']);
  });

  it('keeps a thread free of the names that are known to be slow', async () => {
    const dns = new FakeDns();
    const first = [dns.resolve('dead-1'), dns.resolve('dead-2')];
    // Timers fire in the order of their deadlines, so both lookups count as slow after this one.
    await sleep(2 * SLOW_MS);
    for (const name of ['dead-1', 'dead-2']) dns.end(name, failure('EAI_AGAIN'));
    await Promise.all(first);
    const [again] = [dns.resolve('dead-1'), dns.resolve('dead-2'), dns.resolve('live')];
    expect([...dns.running.keys()]).toEqual(['dead-1', 'live']);
    dns.end('dead-1', at('127.0.0.1'));
    await again;
    expect([...dns.running.keys()]).toEqual(['live', 'dead-2']);
  });

  it('uses the last addresses while DNS is slow or down, but not after the name is gone', async () => {
    const dns = new FakeDns();
    const answered = (result: Addresses | Error): Promise<unknown> => {
      const resolving = dns.resolve('node');
      dns.end('node', result);
      return resolving;
    };
    expect(await answered(at('127.0.0.1'))).toEqual(at('127.0.0.1'));
    expect(await answered(at('127.0.0.2'))).toEqual(at('127.0.0.2'));
    expect(await dns.resolve('node')).toEqual(at('127.0.0.2'));
    expect(await answered(at('127.0.0.3'))).toEqual(at('127.0.0.3'));
    expect(await answered(failure('EAI_AGAIN'))).toEqual(at('127.0.0.3'));
    expect(await answered(failure('ENOTFOUND'))).toBe('ENOTFOUND');
    expect(await answered(failure('EAI_AGAIN'))).toBe('EAI_AGAIN');
  });
});
