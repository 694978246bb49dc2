import { describe, expect, it, vi } from 'vitest';
import { IoError } from '../../src/base/errors.js';
import { connectedGateway, GatewayFixture, gatewayWithHeldCommits, request } from './gateway-fixture.js';
import type { MemClient } from './mem-net.js';

describe('HTTP', () => {
  it.each([
    ['of a form', 'POST / HTTP/1.1'],
    ['that begins with a command', 'GET / HTTP/1.1\r\nHost: 127.0.0.1:6380'],
    ['in small letters', 'post /'],
  ])('a request %s is disconnected before the commands in its body', async (_what, head) => {
    const { fixture, client } = connectedGateway();
    expect(await fixture.ask(client, head, '', 'SET a 1')).not.toContain('OK');
    expect(client.isClosed).toBe(true);
    expect(await fixture.ask(fixture.connect(), 'GET a')).toBe('$-1\r\n');
  });
});

describe('order of replies', () => {
  it('a reply that is ready waits for an older one that is not', async () => {
    const { fixture, client } = gatewayWithHeldCommits();
    expect(await fixture.ask(client, 'SET a 1', 'GET a', 'PING')).toBe('');
    fixture.commits.settle();
    await fixture.settled();
    expect(client.takeReceived().toString()).toBe('+OK\r\n$1\r\n1\r\n+PONG\r\n');
  });

  it('replies keep the order of the commands, even if commits complete in another order', async () => {
    const { fixture, client } = gatewayWithHeldCommits();
    await fixture.ask(client, 'SET a x', 'INCR n', 'INCR n');
    fixture.commits.settle(2);
    fixture.commits.settle(1);
    await fixture.settled();
    expect(client.takeReceived().toString()).toBe('');
    fixture.commits.settle();
    await fixture.settled();
    expect(client.takeReceived().toString()).toBe('+OK\r\n:1\r\n:2\r\n');
  });

  it('all writes of a pipeline reach the store before the first is answered', async () => {
    const { fixture, client } = gatewayWithHeldCommits();
    await fixture.ask(client, ...Array.from({ length: 16 }, (_, i) => `SET k${i} v`));
    expect(fixture.commits.count).toBe(16);
    fixture.commits.settleAll();
    await fixture.settled();
    expect(client.takeReceived().toString()).toBe('+OK\r\n'.repeat(16));
    expect(client.writes).toBe(1);
  });

  it('a command over all keys holds back the later commands of its client, and of no other', async () => {
    const { fixture, client } = connectedGateway();
    // The closure runs later, as on a cluster, so it would see any writes that were let through meanwhile.
    const update = fixture.backend.update.bind(fixture.backend);
    let start = (): void => undefined;
    const started = new Promise<void>((resolve) => (start = resolve));
    vi.spyOn(fixture.backend, 'update').mockImplementationOnce((keys, body) => started.then(() => update(keys, body)));
    expect(await fixture.ask(client, 'DBSIZE', 'SET a 1')).toBe('');
    expect(await fixture.ask(fixture.connect(), 'SET b 1', 'GET a')).toBe('+OK\r\n$-1\r\n');
    start();
    await fixture.settled();
    expect(await fixture.ask(client, 'DBSIZE')).toBe(':1\r\n+OK\r\n:2\r\n');
  });

  it('the input of one turn is answered in one write', async () => {
    const { fixture, client } = connectedGateway();
    await fixture.ask(client, ...Array.from({ length: 100 }, () => 'PING'));
    expect(client.writes).toBe(1);
  });

  it('the protocol of a reply is that of its command', async () => {
    const { fixture, client } = gatewayWithHeldCommits();
    await fixture.ask(client, 'SET a 1', 'GET none', 'HELLO 3', 'GET none');
    fixture.commits.settle();
    await fixture.settled();
    const text = client.takeReceived().toString();
    expect(text.startsWith('+OK\r\n$-1\r\n%7\r\n')).toBe(true);
    expect(text.endsWith('_\r\n')).toBe(true);
  });
});

describe('failures', () => {
  it('of a commit reach the writing client with code and hint, and reads continue', async () => {
    const { fixture, client } = gatewayWithHeldCommits();
    await fixture.ask(client, 'SET a 1', 'GET b');
    fixture.commits.settle(0, new IoError({ op: 'write', path: '/d/1.wal', errno: 'ENOSPC' }));
    await fixture.settled();
    const text = client.takeReceived().toString();
    expect(text).toMatch(/^-MISCONF .*no space left.*\[NOKV_NO_SPACE\]; .*\r\n\$-1\r\n$/);
  });

  it('a bug in a command causes an error only for its own client', async () => {
    const { fixture, client } = connectedGateway();
    expect(await fixture.ask(client, 'CRASH a', 'PING')).toMatch(/^-ERR internal error.*\r\n\+PONG/);
    expect(fixture.env.log.of('redis_defect')).toHaveLength(1);
  });

  it('unknown, unsupported and misspelt commands are told apart', async () => {
    const { fixture, client } = connectedGateway();
    expect(await fixture.ask(client, 'nope a b')).toBe(
      "-ERR unknown command 'nope', with args beginning with: 'a' 'b' \r\n",
    );
    expect(await fixture.ask(client, 'SYNC')).toMatch(
      /^-ERR 'sync' is not supported by nokv: a cluster replicates with Raft/,
    );
    expect(await fixture.ask(client, 'GET')).toBe("-ERR wrong number of arguments for 'get' command\r\n");
  });

  it('of the protocol are answered and end the connection', async () => {
    const { fixture, client } = connectedGateway();
    client.send('PING\r\n*1\r\n:3\r\nPING\r\n');
    await fixture.settled();
    expect(client.takeReceived().toString()).toBe("+PONG\r\n-ERR Protocol error: expected '$', got ':'\r\n");
    expect(client.isEnded).toBe(true);
  });
});

describe('back pressure', () => {
  /** Sends `count` GET commands for a value of 100,000 bytes, and reads no reply. */
  async function askWithoutReading(fixture: GatewayFixture, count: number): Promise<MemClient> {
    const client = fixture.connect();
    client.send(request('SET', 'big', Buffer.alloc(100_000, 'x')));
    client.stopReading();
    for (let i = 0; i < count; i++) client.send(request('GET', 'big'));
    await fixture.settled();
    return client;
  }
  const answerBytes = (count: number): number => 5 + count * (9 + 100_002);

  /** Reads all replies, including those that reading makes room for. */
  async function readAll(fixture: GatewayFixture, client: MemClient): Promise<number> {
    let length = 0;
    for (let isMore = true; isMore;) {
      client.readOn();
      await fixture.settled();
      const { length: taken } = client.takeReceived();
      length += taken;
      isMore = taken > 0 || client.unsentBytes > 0;
    }
    return length;
  }

  it('a client may send all its commands before it reads a reply', async () => {
    const fixture = new GatewayFixture();
    const client = await askWithoutReading(fixture, 400);
    expect(client.unsentBytes).toBe(0);
    expect(await readAll(fixture, client)).toBe(answerBytes(400));
    expect(fixture.gateway.outputBudget.bytes).toBe(0);
  });

  it('an unauthenticated client must read its replies before it gets more', async () => {
    const { fixture, client } = connectedGateway({ password: 'secret' });
    client.stopReading();
    for (let i = 0; i < 100; i++) client.send('GET a\r\n'.repeat(1000));
    await fixture.settled();
    expect(client.isReading).toBe(false);
    expect(fixture.gateway.outputBudget.bytes).toBeLessThan(200_000);
    expect(await readAll(fixture, client)).toBe(100_000 * '-NOAUTH Authentication required.\r\n'.length);
  });

  it('when the reply memory is used up, the gateway stops reading from a client that holds much of it', async () => {
    const fixture = new GatewayFixture({ outputBytesMax: 1_000_000 });
    const client = await askWithoutReading(fixture, 400);
    expect(client.isReading).toBe(false);
    expect(fixture.gateway.outputBudget.bytes).toBeLessThan(2_000_000);
    const other = fixture.connect();
    expect(await fixture.ask(other, 'SET a 1', 'GET a')).toBe('+OK\r\n$1\r\n1\r\n');
    expect(await readAll(fixture, client)).toBe(answerBytes(400));
    expect(fixture.gateway.outputBudget.bytes).toBe(0);
  });

  it('a paused client resumes when others have freed memory', async () => {
    const fixture = new GatewayFixture({ outputBytesMax: 1_000_000 });
    const first = await askWithoutReading(fixture, 9);
    const second = await askWithoutReading(fixture, 20);
    const { unsentBytes } = second;
    expect(unsentBytes).toBeGreaterThan(0);
    first.reset();
    await fixture.env.clock.run(1500);
    expect(second.unsentBytes).toBeLessThan(unsentBytes);
    expect(await readAll(fixture, second)).toBe(answerBytes(20));
  });

  it('a client that blocks all others and reads nothing is disconnected after a minute', async () => {
    const fixture = new GatewayFixture({ outputBytesMax: 1_000_000 });
    const client = await askWithoutReading(fixture, 400);
    await fixture.env.clock.run(50_000);
    client.readOn(1);
    expect(client.isClosed).toBe(false);
    await fixture.env.clock.run(15_000);
    expect(client.isClosed).toBe(true);
    expect(fixture.env.log.of('redis_client_does_not_read')).toHaveLength(1);
    expect(fixture.gateway.outputBudget.bytes).toBe(0);
  });

  it.each(['', 'QUIT\r\n'])('a client that ends (%j) and reads nothing is disconnected too', async (last) => {
    const fixture = new GatewayFixture();
    const client = await askWithoutReading(fixture, 400);
    client.send(last);
    client.sendEnd();
    await fixture.env.clock.run(65_000);
    expect(client.isClosed).toBe(true);
    expect(fixture.gateway.outputBudget.bytes).toBe(0);
  });

  it('a client that has ended its side may read the rest slowly', async () => {
    const fixture = new GatewayFixture();
    const client = await askWithoutReading(fixture, 400);
    client.sendEnd();
    let length = 0;
    for (let i = 0; !client.isClosed; i++) {
      expect(i).toBeLessThan(100);
      await fixture.env.clock.run(5000);
      client.readOn(1_500_000);
      await fixture.settled();
      length += client.takeReceived().length;
    }
    expect(length).toBe(answerBytes(400));
  });

  it('a pipeline of writes beyond the limit waits for the store', async () => {
    const { fixture, client } = gatewayWithHeldCommits();
    for (let i = 0; i < 10_000; i++) client.send(request('INCR', 'n'));
    await fixture.settled();
    expect(fixture.commits.count).toBe(4096);
    expect(client.isReading).toBe(false);
    while (fixture.commits.count > 0) {
      fixture.commits.settleAll();
      await fixture.settled();
    }
    const lines = client.takeReceived().toString().split('\r\n');
    expect(lines.slice(0, -1)).toEqual(Array.from({ length: 10_000 }, (_, i) => `:${i + 1}`));
  });
});

describe('the end of a connection', () => {
  it('QUIT is answered after what came before it, and what follows is not run', async () => {
    const { fixture, client } = gatewayWithHeldCommits();
    await fixture.ask(client, 'SET a 1', 'QUIT', 'SET b 1');
    expect(client.isEnded).toBe(false);
    fixture.commits.settle();
    await fixture.settled();
    expect(client.takeReceived().toString()).toBe('+OK\r\n+OK\r\n');
    expect(client.isEnded).toBe(true);
    expect(fixture.backend.rowCount).toBe(1);
  });

  it('a client that only stops sending gets its replies', async () => {
    const { fixture, client } = gatewayWithHeldCommits();
    client.send('SET a 1\r\nGET a\r\n');
    client.sendEnd();
    fixture.commits.settle();
    await fixture.settled();
    expect(client.takeReceived().toString()).toBe('+OK\r\n$1\r\n1\r\n');
    expect(client.isEnded).toBe(true);
  });

  it('a disconnected client leaves no state behind', async () => {
    const { fixture, client } = gatewayWithHeldCommits();
    await fixture.ask(client, 'SET a 1', 'GET a');
    client.reset();
    fixture.commits.settle();
    await fixture.settled();
    expect(fixture.gateway.clients.size).toBe(0);
    expect(client.takeReceived().length).toBe(0);
  });

  it('a client beyond maxclients gets an error', async () => {
    const fixture = new GatewayFixture({ clientsMax: 1 });
    fixture.connect();
    const second = fixture.connect();
    expect(second.takeReceived().toString()).toBe('-ERR max number of clients reached\r\n');
    expect(second.isEnded).toBe(true);
  });

  it('an idle client is closed after the timeout', async () => {
    const { fixture, client } = connectedGateway({ timeoutSeconds: 5 });
    await fixture.env.clock.run(4000);
    expect(client.isEnded).toBe(false);
    await fixture.env.clock.run(3000);
    expect(client.isEnded).toBe(true);
  });

  it('a client that waits for its reply is not idle', async () => {
    const { fixture, client } = connectedGateway({ timeoutSeconds: 5 });
    fixture.commits.isHeld = true;
    await fixture.ask(client, 'SET a 1');
    await fixture.env.clock.run(10_000);
    fixture.commits.settle();
    await fixture.env.clock.run(3000);
    expect(client.takeReceived().toString()).toBe('+OK\r\n');
    expect(client.isEnded).toBe(false);
    fixture.commits.isHeld = false;
    expect(await fixture.ask(client, 'GET a')).toBe('$1\r\n1\r\n');
    await fixture.env.clock.run(7000);
    expect(client.isEnded).toBe(true);
  });

  it('closing the gateway answers the received commands and ends all connections', async () => {
    const fixture = new GatewayFixture();
    const idle = fixture.connect();
    const busy = fixture.connect();
    fixture.commits.isHeld = true;
    await fixture.ask(busy, 'SET a 1');
    const closed = fixture.gateway.close(5000);
    expect(idle.isEnded).toBe(true);
    expect(busy.isEnded).toBe(false);
    fixture.commits.settle();
    await closed;
    expect(busy.takeReceived().toString()).toBe('+OK\r\n');
  });

  it('closing the gateway does not wait for a store that never answers', async () => {
    const fixture = new GatewayFixture();
    const busy = fixture.connect();
    fixture.commits.isHeld = true;
    await fixture.ask(busy, 'SET a 1');
    const closed = fixture.gateway.close(5000);
    await fixture.env.clock.run(5000);
    await closed;
    expect(busy.isClosed).toBe(true);
  });
});

describe('AUTH', () => {
  it('admits no client without the password', async () => {
    const { fixture, client } = connectedGateway({ password: 'secret' });
    expect(await fixture.ask(client, 'GET a')).toBe('-NOAUTH Authentication required.\r\n');
    expect(await fixture.ask(client, 'HELLO 3')).toMatch(/^-NOAUTH HELLO must be called/);
    expect(await fixture.ask(client, 'AUTH wrong')).toMatch(/^-WRONGPASS/);
    expect(await fixture.ask(client, 'AUTH secretsecret')).toMatch(/^-WRONGPASS/);
    expect(await fixture.ask(client, 'AUTH admin secret')).toMatch(/^-WRONGPASS/);
    expect(await fixture.ask(client, 'AUTH default secret')).toBe('+OK\r\n');
    expect(await fixture.ask(client, 'GET a')).toBe('$-1\r\n');
  });

  it('may be part of HELLO', async () => {
    const { fixture, client } = connectedGateway({ password: 'secret' });
    const text = await fixture.ask(client, 'HELLO 2 AUTH default secret SETNAME me', 'CLIENT GETNAME');
    expect(text).toMatch(/^\*14\r\n\$6\r\nserver/);
    expect(text).toMatch(/\$2\r\nme\r\n$/);
  });

  it('limits the memory of an unauthenticated client', async () => {
    const fixture = new GatewayFixture({ password: 'secret' });
    const many = fixture.connect();
    many.send('*11\r\n');
    const large = fixture.connect();
    large.send('*2\r\n$4\r\nAUTH\r\n$16385\r\n');
    await fixture.settled();
    expect(many.takeReceived().toString()).toContain('unauthenticated multibulk length');
    expect(large.takeReceived().toString()).toContain('unauthenticated bulk length');
  });

  it('without a password refuses one argument as Redis does', async () => {
    const fixture = new GatewayFixture();
    expect(await fixture.ask(fixture.connect(), 'AUTH x')).toMatch(
      /^-ERR AUTH <password> called without any password configured/,
    );
  });
});

describe('CLIENT REPLY', () => {
  it('OFF silences everything until ON, SKIP one reply', async () => {
    const { fixture, client } = connectedGateway();
    expect(await fixture.ask(client, 'CLIENT REPLY SKIP', 'PING', 'ECHO a')).toBe('$1\r\na\r\n');
    expect(await fixture.ask(client, 'CLIENT REPLY OFF', 'PING', 'SET a 1')).toBe('');
    expect(await fixture.ask(client, 'CLIENT REPLY ON', 'GET a')).toBe('+OK\r\n$1\r\n1\r\n');
  });
});
