import { describe, expect, it } from 'vitest';
import { connectedGateway, GatewayFixture, gatewayWithHeldCommits, request } from './gateway-fixture.js';

/** The text of a bulk reply. */
function bulkText(reply: string): string {
  return reply.slice(reply.indexOf('\r\n') + 2, -2);
}

describe('CLIENT', () => {
  it('LIST describes every client, and ID and NAME describe one', async () => {
    const fixture = new GatewayFixture();
    const first = fixture.connect();
    const second = fixture.connect();
    expect(await fixture.ask(first, 'CLIENT ID', 'CLIENT SETNAME one')).toBe(':1\r\n+OK\r\n');
    await fixture.ask(second, 'CLIENT SETINFO LIB-NAME lib', 'MULTI', 'GET a');
    const lines = bulkText(await fixture.ask(first, 'CLIENT LIST'))
      .trimEnd()
      .split('\n');
    expect(lines[0]).toMatch(/^id=1 addr=127\.0\.0\.1:1 .* name=one .* multi=-1 .* cmd=client .* resp=2/);
    expect(lines[1]).toMatch(/^id=2 addr=127\.0\.0\.1:2 .* flags=x .* multi=1 .* lib-name=lib/);
    // These are the fields of Redis 7.4.
    const names = lines[0]?.split(' ').map((field) => field.split('=', 1).join());
    expect(names?.join(' ')).toBe(
      'id addr laddr fd name age idle flags db sub psub ssub multi watch qbuf qbuf-free argv-mem multi-mem rbs rbp obl oll ' +
        'omem tot-mem events cmd user redir resp lib-name lib-ver',
    );
  });

  it('KILL closes other clients at once, and the caller after the reply', async () => {
    const fixture = new GatewayFixture();
    const first = fixture.connect();
    const second = fixture.connect();
    expect(await fixture.ask(first, 'CLIENT KILL ID 2')).toBe(':1\r\n');
    expect(second.isClosed).toBe(true);
    expect(await fixture.ask(first, 'CLIENT KILL TYPE normal')).toBe(':0\r\n');
    expect(await fixture.ask(first, 'CLIENT KILL 127.0.0.1:1', 'PING')).toBe('+OK\r\n');
    expect(first.isClosed).toBe(true);
  });

  it('PAUSE WRITE holds writing clients until it expires, and keeps their order', async () => {
    const fixture = new GatewayFixture();
    const first = fixture.connect();
    const second = fixture.connect();
    expect(await fixture.ask(first, 'CLIENT PAUSE 500 WRITE')).toBe('+OK\r\n');
    expect(await fixture.ask(first, 'GET a', 'SET a 1', 'GET a')).toBe('$-1\r\n');
    expect(await fixture.ask(second, 'MULTI', 'GET a', 'EXEC')).toBe('+OK\r\n+QUEUED\r\n*1\r\n$-1\r\n');
    await fixture.env.clock.run(499);
    expect(first.takeReceived().toString()).toBe('');
    await fixture.env.clock.run(1);
    expect(first.takeReceived().toString()).toBe('+OK\r\n$1\r\n1\r\n');
  });

  it('PAUSE holds everything, also what was queued before; UNPAUSE of another client ends it', async () => {
    const fixture = new GatewayFixture();
    const first = fixture.connect();
    const second = fixture.connect();
    await fixture.ask(first, 'MULTI', 'SET a 1');
    expect(await fixture.ask(second, 'CLIENT PAUSE 1000', 'PING')).toBe('+OK\r\n');
    expect(await fixture.ask(first, 'EXEC')).toBe('');
    const third = fixture.connect();
    expect(await fixture.ask(third, 'CLIENT UNPAUSE')).toBe('+OK\r\n');
    await fixture.settled();
    expect(first.takeReceived().toString()).toBe('*1\r\n+OK\r\n');
    expect(second.takeReceived().toString()).toBe('+PONG\r\n');
  });

  it('PAUSE WRITE holds an EXEC that would write', async () => {
    const fixture = new GatewayFixture();
    const first = fixture.connect();
    await fixture.ask(first, 'MULTI', 'SET a 1');
    const second = fixture.connect();
    await fixture.ask(second, 'CLIENT PAUSE 1000 WRITE');
    expect(await fixture.ask(first, 'EXEC')).toBe('');
    expect(await fixture.ask(second, 'CLIENT UNPAUSE', 'GET a')).toContain('+OK');
    await fixture.settled();
    expect(first.takeReceived().toString()).toBe('*1\r\n+OK\r\n');
  });

  it('of two pauses, the later end and the stricter mode apply; held commands run when the server closes', async () => {
    const { fixture, client } = connectedGateway();
    const other = fixture.connect();
    await fixture.ask(other, 'CLIENT PAUSE 300 WRITE');
    await fixture.ask(other, 'CLIENT PAUSE 100');
    expect(await fixture.ask(client, 'PING')).toBe('');
    await fixture.env.clock.run(299);
    expect(client.takeReceived().toString()).toBe('');
    await fixture.env.clock.run(1);
    expect(client.takeReceived().toString()).toBe('+PONG\r\n');
    await fixture.ask(other, 'CLIENT PAUSE 99999999999');
    expect(await fixture.ask(client, 'SET a 1')).toBe('');
    const closed = fixture.gateway.close(1000);
    await fixture.settled();
    expect(client.takeReceived().toString()).toBe('+OK\r\n');
    await fixture.env.clock.run(1000);
    await closed;
  });

  it('PAUSE refuses an invalid time or mode', async () => {
    const { fixture, client } = connectedGateway();
    expect(await fixture.ask(client, 'CLIENT PAUSE x', 'CLIENT PAUSE -1')).toBe(
      '-ERR timeout is not an integer or out of range\r\n-ERR timeout is negative\r\n',
    );
    expect(await fixture.ask(client, 'CLIENT PAUSE 1 READ')).toBe('-ERR syntax error\r\n');
    expect(await fixture.ask(client, 'CLIENT UNPAUSE', 'PING')).toBe('+OK\r\n+PONG\r\n');
  });

  it('names may not hold spaces', async () => {
    const fixture = new GatewayFixture();
    expect(await fixture.ask(fixture.connect(), 'CLIENT SETNAME "a b"')).toBe(
      '-ERR Client names cannot contain spaces, newlines or special characters.\r\n',
    );
  });
});

describe('CONFIG', () => {
  it('GET accepts one or more patterns', async () => {
    const { fixture, client } = connectedGateway();
    expect(await fixture.ask(client, 'CONFIG GET append*')).toBe(
      '*4\r\n$11\r\nappendfsync\r\n$6\r\nalways\r\n$10\r\nappendonly\r\n$3\r\nyes\r\n',
    );
    expect(await fixture.ask(client, 'CONFIG GET SAVE nothing')).toBe('*2\r\n$4\r\nsave\r\n$0\r\n\r\n');
  });

  it('SET appendfsync reaches the store', async () => {
    const { fixture, client } = connectedGateway();
    expect(fixture.backend.durability).toBe('disk');
    expect(await fixture.ask(client, 'CONFIG SET appendfsync everysec')).toBe('+OK\r\n');
    expect(fixture.backend.durability).toBe('os');
  });

  it('SET changes all or nothing', async () => {
    const { fixture, client } = connectedGateway();
    expect(await fixture.ask(client, 'CONFIG SET timeout 5 maxclients none')).toBe(
      "-ERR CONFIG SET failed (possibly related to argument 'maxclients') - argument couldn't be parsed into an integer\r\n",
    );
    expect(fixture.gateway.config.timeoutSeconds).toBe(0);
    expect(await fixture.ask(client, 'CONFIG SET nothing 1')).toMatch(/^-ERR Unknown option/);
    expect(await fixture.ask(client, 'CONFIG SET maxmemory 1mb')).toMatch(/immutable/);
    expect(await fixture.ask(client, 'CONFIG SET maxmemory 0')).toBe('+OK\r\n');
  });

  it('a new password applies to new clients, but not to connected ones', async () => {
    const { fixture, client } = connectedGateway();
    await fixture.ask(client, 'CONFIG SET requirepass secret');
    expect(await fixture.ask(client, 'GET a')).toBe('$-1\r\n');
    const stranger = fixture.connect();
    expect(await fixture.ask(stranger, 'GET a')).toMatch(/^-NOAUTH/);
    await fixture.ask(client, 'CONFIG SET requirepass ""');
    expect(await fixture.ask(stranger, 'GET a')).toBe('$-1\r\n');
  });

  it('RESETSTAT resets the statistics', async () => {
    const { fixture, client } = connectedGateway();
    await fixture.ask(client, 'GET a', 'NOPE', 'CONFIG RESETSTAT');
    expect(bulkText(await fixture.ask(client, 'INFO commandstats errorstats'))).not.toContain('get');
  });
});

describe('INFO', () => {
  it('has the sections of Redis, and reports that loading has finished', async () => {
    const { fixture, client } = connectedGateway();
    await fixture.ask(client, 'SET a 1');
    const text = bulkText(await fixture.ask(client, 'INFO'));
    for (const line of ['redis_version:7.4.7', 'redis_mode:standalone', 'loading:0', 'role:master']) {
      expect(text.split('\r\n')).toContain(line);
    }
    expect(text).toContain('# Keyspace\r\ndb0:keys=1,');
    expect(text).not.toContain('cmdstat');
  });

  it('counts commands and errors', async () => {
    const { fixture, client } = connectedGateway();
    await fixture.ask(client, 'SET a x', 'INCR a', 'GET', 'MULTI', 'GET a', 'EXEC');
    const text = bulkText(await fixture.ask(client, 'INFO commandstats errorstats'));
    expect(text).toMatch(/cmdstat_incr:calls=1,.*failed_calls=1/);
    expect(text).toMatch(/cmdstat_get:calls=1,.*rejected_calls=1/);
    expect(text).toContain('errorstat_ERR:count=2');
    expect(fixture.gateway.stats()).toMatchObject({
      errors_total: 2,
      connections_active: 1,
      connections_accepted: 1,
      commands_per_operation: { get: 1, set: 1, incr: 1 },
    });
  });
});

describe('expired keys', () => {
  it('are deleted in the background, and counted', async () => {
    const { fixture, client } = connectedGateway();
    const soon = fixture.env.clock.nowMs() + 500;
    await fixture.backend.update([], (view) => view.set(Buffer.from('a'), Buffer.from('1'), soon));
    expect(fixture.backend.rowCount).toBe(1);
    await fixture.env.clock.run(1000);
    expect(fixture.backend.rowCount).toBe(0);
    expect(await fixture.ask(client, 'INFO stats')).toContain('\r\nexpired_keys:1\r\n');
    expect(fixture.gateway.stats()).toMatchObject({ expired_keys: 1 });
  });

  it('stay stored but invisible under DEBUG SET-ACTIVE-EXPIRE 0', async () => {
    const { fixture, client } = connectedGateway();
    await fixture.ask(client, 'DEBUG SET-ACTIVE-EXPIRE 0');
    const soon = fixture.env.clock.nowMs() + 500;
    await fixture.backend.update([], (view) => view.set(Buffer.from('a'), Buffer.from('1'), soon));
    await fixture.env.clock.run(1000);
    expect(fixture.backend.rowCount).toBe(1);
    expect(await fixture.ask(client, 'GET a')).toBe('$-1\r\n');
  });
});

describe('SLOWLOG', () => {
  it('keeps the newest entries, and truncates arguments as Redis does', async () => {
    const { fixture, client } = connectedGateway({ slowlogMicroseconds: 0 });
    await fixture.ask(client, 'CONFIG SET slowlog-max-len 2');
    client.send(request('GET', Buffer.alloc(130, 'k')));
    client.send(request('ECHO', 'x'));
    await fixture.settled();
    client.takeReceived();
    const text = await fixture.ask(client, 'SLOWLOG GET 10');
    expect(text.startsWith('*2\r\n*6\r\n:2\r\n')).toBe(true);
    expect(text).toContain(`$146\r\n${'k'.repeat(128)}... (2 more bytes)\r\n`);
    expect(await fixture.ask(client, 'SLOWLOG LEN', 'SLOWLOG RESET')).toBe(':2\r\n+OK\r\n');
  });

  it('does not keep passwords', async () => {
    const { fixture, client } = connectedGateway({ slowlogMicroseconds: 0 });
    await fixture.ask(client, 'AUTH default secret', 'HELLO 3 AUTH default secret');
    expect(await fixture.ask(client, 'SLOWLOG GET')).not.toContain('secret');
  });
});

describe('saving', () => {
  it('SAVE, BGSAVE and DEBUG RELOAD sync the store', async () => {
    const { fixture, client } = connectedGateway();
    expect(await fixture.ask(client, 'SAVE', 'BGSAVE', 'DEBUG RELOAD')).toBe(
      '+OK\r\n+Background saving started\r\n+OK\r\n',
    );
    expect(fixture.backend.syncs).toBe(3);
  });

  it('happens every second under everysec, when something was written', async () => {
    const { fixture, client } = connectedGateway({ appendFsync: 'everysec' });
    await fixture.env.clock.run(3000);
    expect(fixture.backend.syncs).toBe(0);
    await fixture.ask(client, 'SET a 1');
    await fixture.env.clock.run(3000);
    expect(fixture.backend.syncs).toBe(1);
  });
});

describe('the sync once a second', () => {
  it('is repeated for a write that was in flight during the previous one', async () => {
    const { fixture, client } = connectedGateway({ appendFsync: 'everysec' });
    fixture.commits.isHeld = true;
    await fixture.ask(client, 'SET a 1');
    await fixture.env.clock.run(1000);
    expect(fixture.backend.syncs).toBe(1);
    fixture.commits.settle();
    await fixture.env.clock.run(3000);
    expect(fixture.backend.syncs).toBe(2);
  });
});

describe('DEBUG SLEEP', () => {
  it('blocks only its own client', async () => {
    const fixture = new GatewayFixture();
    const sleeper = fixture.connect();
    const other = fixture.connect();
    expect(await fixture.ask(sleeper, 'DEBUG SLEEP 1.5', 'SET a 1')).toBe('');
    expect(await fixture.ask(other, 'GET a')).toBe('$-1\r\n');
    await fixture.env.clock.run(1600);
    expect(sleeper.takeReceived().toString()).toBe('+OK\r\n+OK\r\n');
    expect(await fixture.ask(other, 'GET a')).toBe('$1\r\n1\r\n');
  });
});

describe('COMMAND', () => {
  it('reports arity, flags and keys', async () => {
    const { fixture, client } = connectedGateway();
    expect(await fixture.ask(client, 'COMMAND INFO get nothing')).toMatch(
      /^\*2\r\n\*10\r\n\$3\r\nget\r\n:2\r\n\*1\r\n\+readonly\r\n:1\r\n:1\r\n:1\r\n.*\$-1\r\n$/s,
    );
    expect(await fixture.ask(client, 'COMMAND GETKEYS set k v', 'COMMAND GETKEYS ping x')).toBe(
      '*1\r\n$1\r\nk\r\n-ERR The command has no key arguments\r\n',
    );
    const count = fixture.gateway.table.entries.length;
    expect(await fixture.ask(client, 'COMMAND COUNT')).toBe(`:${count}\r\n`);
  });
});

describe('LATENCY', () => {
  it('HISTOGRAM reports the commands that were called, or those that are named', async () => {
    const { fixture, client } = connectedGateway();
    await fixture.ask(client, 'GET a', 'GET b', 'SET a 1');
    const get = '$3\r\nget\r\n*4\r\n$5\r\ncalls\r\n:2\r\n$14\r\nhistogram_usec\r\n*2\r\n:1\r\n:2\r\n';
    const set = '$3\r\nset\r\n*4\r\n$5\r\ncalls\r\n:1\r\n$14\r\nhistogram_usec\r\n*2\r\n:1\r\n:1\r\n';
    expect(await fixture.ask(client, 'LATENCY HISTOGRAM')).toBe(`*4\r\n${get}${set}`);
    expect(await fixture.ask(client, 'LATENCY HISTOGRAM GET get nothing incr')).toBe(`*2\r\n${get}`);
    expect(await fixture.ask(client, 'CONFIG RESETSTAT', 'LATENCY HISTOGRAM get')).toBe('+OK\r\n*0\r\n');
  });

  it('GRAPH has no samples, as in Redis before there are any', async () => {
    const fixture = new GatewayFixture();
    expect(await fixture.ask(fixture.connect(), 'LATENCY GRAPH command')).toBe(
      "-ERR No samples available for event 'command'\r\n",
    );
  });
});

describe('queries about features that the gateway lacks', () => {
  it.each([
    ['ACL WHOAMI', '$7\r\ndefault\r\n'],
    ['ACL USERS', '*1\r\n$7\r\ndefault\r\n'],
    ['ACL SETUSER joe', /^-ERR This gateway cannot store users/],
    ['MODULE LIST', '*0\r\n'],
    ['MODULE LOAD x', /^-ERR MODULE is not supported by nokv/],
    ['CLIENT CACHING yes', /^-ERR CLIENT CACHING can be called only when the client is in tracking/],
    ['CLIENT KILL TYPE foo', "-ERR Unknown client type 'foo'\r\n"],
    ['CLIENT LIST TYPE pubsub', '$0\r\n\r\n'],
    ['MEMORY USAGE k SAMPLES -1', '-ERR syntax error\r\n'],
    ['CLIENT KILL ID 0', '-ERR client-id should be greater than 0\r\n'],
  ])('%s', async (line, answer) => {
    const fixture = new GatewayFixture();
    expect(await fixture.ask(fixture.connect(), line)).toEqual(
      typeof answer === 'string' ? answer : expect.stringMatching(answer),
    );
  });
});

describe('MEMORY STATS', () => {
  it('reports the memory of the process, and counts the keys of all databases', async () => {
    const { fixture, client } = connectedGateway();
    await fixture.ask(client, 'SET a 1', 'SELECT 3', 'SET b 1');
    expect(await fixture.ask(client, 'MEMORY STATS')).toMatch(
      /total.allocated\r\n:1\r\n.*db\.0.*db\.3.*keys.count\r\n:2\r\n/s,
    );
  });
});

describe('SHUTDOWN', () => {
  it('notifies the host', async () => {
    const fixture = new GatewayFixture();
    await fixture.ask(fixture.connect(), 'SHUTDOWN NOSAVE');
    expect(fixture.shutdowns).toBe(1);
  });

  it('responds by closing the connection after the earlier replies', async () => {
    const { fixture, client } = gatewayWithHeldCommits();
    expect(await fixture.ask(client, 'SET a 1', 'SHUTDOWN', 'PING')).toBe('');
    fixture.commits.settle();
    await fixture.settled();
    expect(client.takeReceived().toString()).toBe('+OK\r\n');
    expect(client.isClosed).toBe(true);
  });

  it.each(['SAVE NOSAVE', 'NOSAVE SAVE', 'ABORT NOW', 'FOO'])(
    '%s is a syntax error, and stops nothing',
    async (words) => {
      const { fixture, client } = connectedGateway();
      expect(await fixture.ask(client, `SHUTDOWN ${words}`)).toBe('-ERR syntax error\r\n');
      expect(fixture.shutdowns).toBe(0);
    },
  );
});

describe('human-readable text in RESP3', () => {
  it.each(['INFO server', 'CLIENT LIST', 'CLIENT INFO', 'LOLWUT', 'LATENCY DOCTOR'])(
    '%s is a verbatim string, and a bulk string in RESP2',
    async (command) => {
      const { fixture, client } = connectedGateway();
      const old = await fixture.ask(client, command);
      await fixture.ask(client, 'HELLO 3');
      const now = await fixture.ask(client, command);
      expect(old).toMatch(/^\$\d+\r\n/);
      expect(now).toMatch(/^=\d+\r\ntxt:/);
      expect(Number(/^=(\d+)/.exec(now)?.[1])).toBe(bulkText(now).length);
    },
  );

  it('CLIENT TRACKINGINFO is a map with a set', async () => {
    const { fixture, client } = connectedGateway();
    await fixture.ask(client, 'HELLO 3');
    expect(await fixture.ask(client, 'CLIENT TRACKINGINFO')).toBe(
      '%3\r\n$5\r\nflags\r\n~1\r\n$3\r\noff\r\n$8\r\nredirect\r\n:-1\r\n$8\r\nprefixes\r\n*0\r\n',
    );
  });
});

describe('a configured password', () => {
  it('does not appear in the slow log', async () => {
    const { fixture, client } = connectedGateway({ slowlogMicroseconds: 0 });
    await fixture.ask(client, 'config set timeout 0 REQUIREPASS hunter2', 'AUTH hunter2');
    await fixture.ask(client, 'CONFIG SET masterauth hunter2', 'HELLO 2 AUTH default hunter2');
    const log = await fixture.ask(client, 'SLOWLOG GET');
    expect(log).toContain('REQUIREPASS\r\n$10\r\n(redacted)');
    await fixture.ask(client, 'ACL SETUSER app on >secret');
    expect(await fixture.ask(client, 'SLOWLOG GET')).not.toContain('secret');
    expect(log).toContain('timeout\r\n$1\r\n0');
    expect(log).not.toContain('hunter2');
  });
});
