import { describe, expect, it } from 'vitest';
import { connectedGateway, GatewayFixture, gatewayWithHeldCommits } from './gateway-fixture.js';

describe('MULTI and EXEC', () => {
  it('run what was queued in one commit', async () => {
    const { fixture, client } = gatewayWithHeldCommits();
    expect(await fixture.ask(client, 'MULTI', 'SET a 1', 'INCR a', 'GET a')).toBe(
      '+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n',
    );
    expect(fixture.backend.rowCount).toBe(0);
    expect(await fixture.ask(client, 'EXEC')).toBe('');
    expect(fixture.commits.count).toBe(1);
    fixture.commits.settle();
    await fixture.settled();
    expect(client.takeReceived().toString()).toBe('*3\r\n+OK\r\n:2\r\n$1\r\n2\r\n');
  });

  it('commands after EXEC do not wait for its commit', async () => {
    const { fixture, client } = gatewayWithHeldCommits();
    await fixture.ask(client, 'MULTI', 'SET a 1', 'EXEC', 'SET b 2', 'SET c 3');
    expect(fixture.commits.count).toBe(3);
  });

  it('an error in one command does not affect the others', async () => {
    const { fixture, client } = connectedGateway();
    await fixture.ask(client, 'MULTI', 'SET a x', 'INCR a', 'SET b 1');
    expect(await fixture.ask(client, 'EXEC')).toBe(
      '*3\r\n+OK\r\n-ERR value is not an integer or out of range\r\n+OK\r\n',
    );
    expect(fixture.backend.rowCount).toBe(2);
  });

  it('a bug in one command aborts the whole transaction', async () => {
    const { fixture, client } = connectedGateway();
    await fixture.ask(client, 'MULTI', 'SET a x', 'CRASH a');
    expect(await fixture.ask(client, 'EXEC')).toMatch(/^-ERR internal error/);
    expect(fixture.backend.rowCount).toBe(0);
  });

  it.each([
    ['an unknown command', 'NOPE'],
    ['an unsupported command', 'PSYNC a b'],
    ['a wrong number of arguments', 'GET'],
    ['an unknown subcommand', 'XGROUP BUILD s g'],
    ['a wrong number of arguments of a subcommand', 'CONFIG GET'],
    ['a command that is not allowed there', 'SAVE'],
  ])('%s among the queued commands makes EXEC refuse all', async (_name, wrong) => {
    const { fixture, client } = connectedGateway();
    await fixture.ask(client, 'MULTI', 'SET a 1', wrong);
    expect(await fixture.ask(client, 'EXEC', 'GET a')).toBe(
      '-EXECABORT Transaction discarded because of previous errors.\r\n$-1\r\n',
    );
  });

  it('connection commands reply in their positions', async () => {
    const { fixture, client } = connectedGateway();
    await fixture.ask(client, 'MULTI', 'PING', 'SET a 1', 'ECHO x', 'SELECT 0', 'DEBUG RELOAD');
    expect(await fixture.ask(client, 'EXEC')).toBe('*5\r\n+PONG\r\n+OK\r\n$1\r\nx\r\n+OK\r\n+OK\r\n');
  });

  it('DISCARD drops what was queued', async () => {
    const { fixture, client } = connectedGateway();
    await fixture.ask(client, 'MULTI', 'SET a 1');
    expect(await fixture.ask(client, 'DISCARD', 'EXEC', 'GET a')).toBe('+OK\r\n-ERR EXEC without MULTI\r\n$-1\r\n');
  });

  it('an empty transaction is an empty array', async () => {
    const fixture = new GatewayFixture();
    expect(await fixture.ask(fixture.connect(), 'MULTI', 'EXEC')).toBe('+OK\r\n*0\r\n');
  });

  it('may be left by RESET', async () => {
    const fixture = new GatewayFixture();
    expect(await fixture.ask(fixture.connect(), 'MULTI', 'SET a 1', 'RESET', 'GET a')).toBe(
      '+OK\r\n+QUEUED\r\n+RESET\r\n$-1\r\n',
    );
  });
});

describe('WATCH', () => {
  it.each([
    ['written', 'SET a 2', '*-1\r\n'],
    ['written with the same value', 'SET a 1', '*-1\r\n'],
    ['deleted', 'DEL a', '*-1\r\n'],
    ['left alone', 'SET b 1', '*1\r\n$1\r\n1\r\n'],
  ])('a key that another client has %s', async (_name, other, answer) => {
    const { fixture, client } = connectedGateway();
    await fixture.ask(client, 'SET a 1', 'WATCH a', 'MULTI', 'GET a');
    await fixture.ask(fixture.connect(), other);
    expect(await fixture.ask(client, 'EXEC')).toBe(answer);
  });

  it('ends with EXEC, DISCARD and UNWATCH', async () => {
    const { fixture, client } = connectedGateway();
    for (const end of ['MULTI\r\nEXEC', 'MULTI\r\nDISCARD', 'UNWATCH']) {
      await fixture.ask(client, 'WATCH a', end, 'SET a 1', 'MULTI', 'GET a');
      expect(await fixture.ask(client, 'EXEC')).toBe('*1\r\n$1\r\n1\r\n');
    }
  });

  it('keeps the first of two watches of a key', async () => {
    const { fixture, client } = connectedGateway();
    await fixture.ask(client, 'WATCH a', 'SET a 1', 'WATCH a', 'MULTI', 'GET a');
    expect(await fixture.ask(client, 'EXEC')).toBe('*-1\r\n');
  });

  it('an aborted transaction runs none of its commands', async () => {
    const { fixture, client } = connectedGateway();
    await fixture.ask(client, 'WATCH a', 'SET a 1', 'MULTI', 'CLIENT SETNAME me', 'SET b 1');
    expect(await fixture.ask(client, 'EXEC', 'CLIENT GETNAME', 'GET b')).toBe('*-1\r\n$-1\r\n$-1\r\n');
  });
});

describe('WATCH of very many keys', () => {
  it('holds bounded memory, and EXEC answers nil', async () => {
    const { fixture, client } = connectedGateway();
    for (let i = 0; i < 70_000; i += 1000) {
      const names = Array.from({ length: 1000 }, (_, j) => `k${i + j}`);
      expect(await fixture.ask(client, `WATCH ${names.join(' ')}`)).toBe('+OK\r\n');
    }
    const [session] = fixture.gateway.clients.values();
    expect(session?.transaction.watched.size).toBeLessThan(65_536);
    expect(await fixture.ask(client, 'MULTI', 'SET a 1', 'EXEC')).toMatch(/\*-1\r\n$/);
    expect(await fixture.ask(client, 'WATCH a', 'MULTI', 'SET a 1', 'EXEC')).toMatch(/\+OK\r\n$/);
  });
});
