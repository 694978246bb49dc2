import { describe, expect, it } from 'vitest';
import { MIB } from '../../../src/base/limits.js';
import { ClientMemory } from '../../../src/redis/client/client-memory.js';
import { GatewayFixture, request } from '../gateway-fixture.js';

const memory = { heapBytes: MIB, totalBytes: 4 * MIB };
const times = (count: number, line: string): string[] => Array<string>(count).fill(line);

describe('a gateway with little memory', () => {
  it('refuses the commands of a MULTI that all clients together have no room for, and frees their memory', async () => {
    const fixture = new GatewayFixture({ memory });
    const [first, second, small] = [fixture.connect(), fixture.connect(), fixture.connect()];
    const commands = ['MULTI', ...times(600, 'SET k v')];
    expect(await fixture.ask(first, ...commands)).toBe(`+OK\r\n${'+QUEUED\r\n'.repeat(600)}`);
    expect(await fixture.ask(second, ...commands)).toMatch(
      /^\+OK\r\n(\+QUEUED\r\n)+(-ERR the transaction is too large\r\n)+$/,
    );
    expect(await fixture.ask(small, 'MULTI', 'SET a 1', 'EXEC')).toContain('*1\r\n+OK');
    expect(await fixture.ask(second, 'EXEC', 'GET k')).toMatch(/^-EXECABORT.*\r\n\$-1\r\n$/);
    expect(await fixture.ask(first, 'EXEC')).toContain('*600\r\n');
    expect(fixture.gateway.clientMemory).toEqual(new ClientMemory(memory));
  });

  it('refuses a command with more arguments than its heap holds', async () => {
    const fixture = new GatewayFixture({ memory });
    expect(await fixture.ask(fixture.connect(), '*5000')).toBe('-ERR Protocol error: invalid multibulk length\r\n');
  });

  it('closes a client whose incomplete command has no room, and no other', async () => {
    const fixture = new GatewayFixture({ memory });
    const command = request('SET', 'k', Buffer.alloc(1.5 * MIB));
    const [first, second] = [fixture.connect(), fixture.connect()];
    for (const client of [first, second]) client.send(command.subarray(0, -2));
    await fixture.settled();
    expect(second.takeReceived().toString()).toBe('-ERR Protocol error: too big query\r\n');
    expect(await fixture.ask(first, '')).toBe('+OK\r\n');
    expect(fixture.gateway.clientMemory).toEqual(new ClientMemory(memory));
  });

  it('refuses subscriptions that all clients together have no room for', async () => {
    const fixture = new GatewayFixture({ memory });
    const [first, second] = [fixture.connect(), fixture.connect()];
    const subscribe = `SUBSCRIBE ${Array.from({ length: 500 }, (_, i) => `c${i}`).join(' ')}`;
    expect(await fixture.ask(first, subscribe)).toMatch(/:500\r\n$/);
    expect(await fixture.ask(second, subscribe)).toMatch(/^-ERR too many subscriptions/);
    await fixture.ask(first, 'UNSUBSCRIBE');
    expect(await fixture.ask(second, subscribe)).toMatch(/:500\r\n$/);
  });
});
