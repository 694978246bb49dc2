/** Tests which clients are admitted, and what a client may access after a failed SELECT. */

import { describe, expect, it } from 'vitest';
import type { Connection } from '../../src/base/env.js';
import { isOfThisMachine } from '../../src/redis/session/admission.js';
import { connectedGateway, GatewayFixture } from './gateway-fixture.js';

describe('protected mode', () => {
  it.each(['127.0.0.1:5', '127.3.2.1:65535', '[::1]:5', '[::ffff:127.0.0.1]:5', ''])('"%s" is local', (address) =>
    expect(isOfThisMachine(address)).toBe(true),
  );

  it.each(['10.0.0.1:5', '[::ffff:10.0.0.1]:5', '[fe80::1]:5', '[2001:db8::127.0.0.1]:5', '127.0.0.1'])(
    '"%s" is not local',
    (address) => expect(isOfThisMachine(address)).toBe(false),
  );

  it('refuses remote clients while there is no password, and says what to do', async () => {
    const fixture = new GatewayFixture();
    const stranger = fixture.connect('10.0.0.1');
    expect(stranger.takeReceived().toString()).toMatch(/^-DENIED .*NOKV_REDIS_PASSWORD.*\r\n$/);
    expect(stranger.isEnded).toBe(true);
    const local = fixture.connect();
    expect(await fixture.ask(local, 'CONFIG SET protected-mode no')).toBe('+OK\r\n');
    expect(await fixture.ask(fixture.connect('10.0.0.1'), 'PING')).toBe('+PONG\r\n');
    expect(await fixture.ask(local, 'CONFIG SET protected-mode maybe')).toContain("'yes' or 'no'");
    expect(await fixture.ask(local, 'CONFIG SET protected-mode yes requirepass secret')).toBe('+OK\r\n');
    expect(await fixture.ask(fixture.connect('10.0.0.1'), 'AUTH secret')).toBe('+OK\r\n');
  });
});

/** A connection whose peer does nothing, so it stays open until it is destroyed. */
class SilentConnection implements Connection {
  readonly remoteAddress = '127.0.0.1:1';
  readonly localAddress = '127.0.0.1:2';
  readonly bufferedBytes = 0;
  isDestroyed = false;
  write = (): boolean => true;
  cork = (): void => undefined;
  uncork = (): void => undefined;
  pause = (): void => undefined;
  resume = (): void => undefined;
  end = (): void => undefined;
  destroy = (): void => {
    this.isDestroyed = true;
  };
}

describe('refused connections', () => {
  it('stay open briefly to read the error, unless there are very many', async () => {
    const fixture = new GatewayFixture({ clientsMax: 1 });
    fixture.connect();
    const refused = Array.from({ length: 500 }, () => new SilentConnection());
    for (const connection of refused) fixture.gateway.accept(connection);
    expect(refused.filter(({ isDestroyed }) => !isDestroyed)).toHaveLength(64);
    await fixture.env.clock.run(1000);
    expect(refused.every(({ isDestroyed }) => isDestroyed)).toBe(true);
    expect(fixture.gateway.counters.connectionsRefused).toBe(500);
  });
});

describe('maxclients', () => {
  it('never exceeds the capacity of the process', async () => {
    const { fixture, client } = connectedGateway({ clientsMax: 100, clientsRoom: 2 });
    expect(await fixture.ask(client, 'CONFIG GET maxclients')).toContain('\r\n2\r\n');
    expect(await fixture.ask(client, 'CONFIG SET maxclients 3')).toContain('try with 2');
    expect(await fixture.ask(client, 'CONFIG SET maxclients 1')).toBe('+OK\r\n');
    expect(fixture.connect().takeReceived().toString()).toContain('max number of clients');
  });
});

describe('SELECT of a database that does not exist', () => {
  const ASTRAY = /^-ERR DB index is out of range: this connection has selected/;

  it('blocks access to the previous database until the client selects it again', async () => {
    const { fixture, client } = connectedGateway();
    const text = await fixture.ask(client, 'SET a 1', 'SELECT 23', 'DEL a', 'PING');
    expect(text.split('\r\n').slice(0, 2)).toEqual(['+OK', '-ERR DB index is out of range']);
    expect(text.split('\r\n')[2]).toMatch(ASTRAY);
    expect(text.split('\r\n')[3]).toBe('+PONG');
    expect(await fixture.ask(fixture.connect(), 'GET a')).toBe('$1\r\n1\r\n');
    expect(await fixture.ask(client, 'SELECT 0', 'GET a')).toBe('+OK\r\n$1\r\n1\r\n');
    expect(await fixture.ask(client, 'SELECT 23', 'RESET', 'GET a')).toMatch(/\+RESET\r\n\$1\r\n1/);
  });

  it('changes nothing if the argument is not a valid database number, as in Redis', async () => {
    const { fixture, client } = connectedGateway();
    for (const index of ['x', '-1', '1000000']) {
      expect(await fixture.ask(client, `SELECT ${index}`, 'SET a 1')).toMatch(/^-ERR .*\r\n\+OK\r\n$/);
    }
  });

  it('fails a transaction, and the commands after it', async () => {
    const { fixture, client } = connectedGateway();
    const text = await fixture.ask(client, 'SET a 1', 'MULTI', 'SELECT 23', 'DEL a', 'EXEC', 'DEL a');
    const lines = text.split('\r\n');
    expect(lines[4]).toMatch(/^-EXECABORT/);
    expect(lines[5]).toMatch(ASTRAY);
    expect(await fixture.ask(fixture.connect(), 'GET a')).toBe('$1\r\n1\r\n');
  });
});
