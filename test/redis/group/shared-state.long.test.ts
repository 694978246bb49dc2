/** Settings, scripts and cursors across the gateways of a simulated cluster. */
import { describe, expect, it } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { GroupWorld } from './group-world.js';

async function twoGateways(cuts: string[] = []) {
  const world = new GroupWorld(1, cuts);
  const [a, b] = await world.startAll(2);
  return { world, a: a!, b: b! };
}

function refuseWrites(world: GroupWorld, n: number): void {
  const { rows } = world.links.get(n)!;
  const refuse = () => Promise.reject(new NokvError('NOKV_NO_SPACE', 'Cannot write'));
  Object.assign(rows, { put: refuse, replace: refuse });
}

describe('CONFIG SET on a cluster', () => {
  it('reaches running gateways and later ones, except for the settings of one process', async () => {
    const { world, a, b } = await twoGateways();
    expect(await a.ask('CONFIG SET notify-keyspace-events KEA maxclients 7')).toBe('OK');
    await world.until(() => world.gateways.get(2)!.config.eventFlags !== 0, 1000);
    expect(await b.ask('CONFIG SET slowlog-max-len 5 requirepass secret')).toBe('OK');
    expect(await a.ask('CONFIG GET slowlog-max-len requirepass')).toBe(
      '[requirepass  slowlog-max-len 5]',
    );
    const late = await world.startGateway(3);
    expect(await late.ask('CONFIG GET notify-* maxclients slowlog-max-len')).toBe(
      '[notify-keyspace-events AKE maxclients 10000 slowlog-max-len 5]',
    );
  });

  it('keeps concurrent changes, and the last value of a setting with two names', async () => {
    const { world, a, b } = await twoGateways();
    a.send('CONFIG SET timeout 500', 'CONFIG SET lua-time-limit 1');
    b.send('CONFIG SET slowlog-max-len 9');
    expect([await a.read(2), await b.read()]).toEqual(['OK, OK', 'OK']);
    await b.ask('CONFIG SET busy-reply-threshold 2', 'CONFIG SET lua-time-limit 3');
    for (const client of [a, b, await world.startGateway(3)]) {
      expect(await client.ask('CONFIG GET timeout slowlog-max-len busy-*')).toBe(
        '[timeout 500 slowlog-max-len 9 busy-reply-threshold 3]',
      );
    }
  });

  it('changes nothing if a value is invalid or the cluster refuses the write', async () => {
    const { world, a, b } = await twoGateways();
    expect(await a.ask('CONFIG SET timeout 5 slowlog-max-len x')).toMatch(/^ERR CONFIG SET failed/);
    refuseWrites(world, 1);
    expect(await a.ask('CONFIG SET timeout 5 maxclients 7')).toMatch(/^MISCONF/);
    for (const client of [a, b]) {
      expect(await client.ask('CONFIG GET timeout maxclients')).toBe(
        '[maxclients 10000 timeout 0]',
      );
    }
  });
});

describe('scripts on a cluster', () => {
  it('are loaded and flushed for all gateways, also within MULTI', async () => {
    const { world, a, b } = await twoGateways();
    const one = await a.ask('SCRIPT LOAD return(1)');
    expect(await b.ask(`EVALSHA ${one.toUpperCase()} 0`, 'PING')).toBe('1, PONG');
    const two = (await a.ask('MULTI', 'SCRIPT LOAD return(2)', 'EXEC')).slice(-41, -1);
    expect(await b.ask('MULTI', `EVALSHA_RO ${two} 0`, 'EXEC')).toBe('OK, QUEUED, [2]');
    world.killGateway(1);
    const c = await world.startGateway(3);
    expect(await c.ask(`SCRIPT EXISTS ${one} x ${two}`)).toBe('[1 0 1]');
    expect(await c.ask('SCRIPT FLUSH', `EVALSHA ${one} 0`)).toMatch(/^OK, NOSCRIPT/);
    expect(await b.ask(`SCRIPT EXISTS ${one} ${two}`)).toBe('[0 0]');
    expect(await b.ask('SCRIPT LOAD return(1)', 'SCRIPT FLUSH', `EVALSHA ${one} 0`)).toMatch(
      /, OK, NOSCRIPT/,
    );
  });

  it('are not shared if they do not compile, and stay local if the cluster refuses the write', async () => {
    const { world, a } = await twoGateways();
    expect(await a.ask('SCRIPT LOAD return(')).toMatch(/^ERR/);
    expect(await world.settled(world.links.get(1)!.rows.list('scripts/'))).toEqual([]);
    refuseWrites(world, 1);
    expect(await a.ask(`EVALSHA ${await a.ask('SCRIPT LOAD return(3)')} 0`)).toBe('3');
  });
});

describe('SCAN on a cluster', () => {
  it.each([
    ['alone', (scan: string) => [scan]],
    ['within MULTI', (scan: string) => ['MULTI', scan, 'EXEC']],
  ])('continues at another gateway %s, and returns each key once', async (_name, commandsOf) => {
    const { a, b } = await twoGateways(['k3']);
    const keys = Array.from({ length: 50 }, (_, i) => `k${i}`).sort();
    await a.ask(`MSET ${keys.map((key) => `${key} v`).join(' ')}`);
    const seen: string[] = [];
    let cursor = '0';
    for (const client of [a, b, a, b, a]) {
      const reply = await client.ask(...commandsOf(`SCAN ${cursor} COUNT 10`));
      cursor = /\[(\d+) /.exec(reply)![1]!;
      seen.push(...reply.match(/k\d+/g)!);
    }
    expect([cursor, seen]).toEqual(['0', keys]);
    expect(await b.ask('SCAN 12345 COUNT 1', 'SCAN x')).toMatch(/ \[k0\]\], ERR invalid cursor$/);
  });
});
