/** Settings, scripts and cursors across the gateways of a simulated cluster. */

import { describe, expect, it } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { decodeRow, type SettingsRow } from '../../../src/redis/group/shared-settings.js';
import { encodeJson } from '../../../src/redis/group/shared-state.js';
import { all, patch } from '../../support/patch.js';
import { GroupWorld } from './group-world.js';

const TIMEOUT = 'CONFIG GET timeout';

async function twoGateways(cuts: string[] = []) {
  const world = new GroupWorld({ cuts });
  const [a, b] = await world.startAll(2);
  await world.until(() => world.gateways.get(2)!.group!.settings.isCurrent, 1000);
  return { world, a: a!, b: b! };
}

/** Returns a function that ends the refusals. */
function refuseWrites(world: GroupWorld, n: number): () => void {
  const { rows, urgentRows } = world.links.get(n)!;
  const refuse = () => Promise.reject(new NokvError('NOKV_NO_SPACE', 'Cannot write'));
  return all(
    ...[rows, urgentRows].flatMap((one) => [patch(one, 'put', () => refuse), patch(one, 'replace', () => refuse)]),
  );
}

describe('CONFIG SET on a cluster', () => {
  it('reaches running gateways and later ones, except for the settings of one process', async () => {
    const { world, a, b } = await twoGateways();
    expect(await a.ask('CONFIG SET notify-keyspace-events KEA maxclients 7')).toBe('OK');
    await world.until(() => world.gateways.get(2)!.config.eventFlags !== 0, 1000);
    expect(await b.ask('CONFIG SET slowlog-max-len 5 requirepass secret')).toBe('OK');
    expect(await a.ask('CONFIG GET slowlog-max-len requirepass')).toBe('[requirepass  slowlog-max-len 5]');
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

  it('changes nothing if a value is invalid', async () => {
    const { a, b } = await twoGateways();
    expect(await a.ask('CONFIG SET timeout 5 slowlog-max-len x')).toMatch(/^ERR CONFIG SET failed/);
    for (const client of [a, b]) expect(await client.ask(TIMEOUT)).toBe('[timeout 0]');
  });

  it('applies at once on a full disk, and reaches the others when there is space', async () => {
    const { world, a, b } = await twoGateways();
    await a.ask('CONFIG SET timeout 400');
    const acceptWrites = refuseWrites(world, 1);
    expect(await a.ask('CONFIG SET timeout 500')).toBe('OK');
    await b.ask('CONFIG SET slowlog-max-len 9');
    expect([await a.ask(TIMEOUT), await b.ask(TIMEOUT)]).toEqual(['[timeout 500]', '[timeout 400]']);
    acceptWrites();
    await world.pass(1000);
    expect(await b.ask('CONFIG GET timeout slowlog-max-len')).toBe('[timeout 500 slowlog-max-len 9]');
  });

  it('applies without a majority, and reaches the others when it is back', async () => {
    const { world, a, b } = await twoGateways();
    world.kill(1);
    world.kill(2);
    expect(await a.ask('CONFIG SET timeout 500', TIMEOUT)).toBe('OK, [timeout 500]');
    await world.restart(1);
    await world.until(() => world.gateways.get(2)!.config.timeoutSeconds === 500, 20_000);
    expect(await b.ask(TIMEOUT)).toBe('[timeout 500]');
  });

  it('lasts until all gateways have recorded a clean exit', async () => {
    const { world, a } = await twoGateways();
    const restart = async (n: number) => (await world.startGateway(n, { timeoutSeconds: 70 })).ask(TIMEOUT);
    await a.ask('CONFIG SET timeout 500');
    await world.pass(100);
    await world.stopGateway(1);
    world.killGateway(2);
    expect([await restart(1), await restart(2)]).toEqual(['[timeout 500]', '[timeout 500]']);
    await world.pass(100);
    for (const n of [1, 2]) await world.stopGateway(n);
    expect(world.warnings).not.toContain('redis_settings_reset');
    expect(await Promise.all([restart(1), restart(2)])).toEqual(['[timeout 70]', '[timeout 70]']);
    expect(world.warnings.filter((event) => event === 'redis_settings_reset')).toHaveLength(1);
  });

  it('survives the crash of the only gateway, which then warns', async () => {
    const world = new GroupWorld();
    await (await world.startAll(1))[0]!.ask('CONFIG SET timeout 500');
    world.killGateway(1);
    expect(await (await world.startGateway(1)).ask(TIMEOUT)).toBe('[timeout 500]');
    expect(world.warnings).toEqual(['redis_settings_kept']);
  });

  it.each([
    ['stored a value', ({ revision, pairs }: SettingsRow) => ({ revision, pairs })],
    ['started', (row: SettingsRow) => ({ ...row, isInDoubt: true })],
  ])('is kept after a gateway of an older release has %s', async (_what, rewrite) => {
    const { world, a } = await twoGateways();
    await a.ask('CONFIG SET timeout 500');
    const { state } = world.gateways.get(1)!.group!;
    await world.settled(state.update('settings', (row) => encodeJson(rewrite(decodeRow(row)))));
    await world.pass(600);
    expect(decodeRow(state.get('settings')).isInDoubt).toBeUndefined();
    for (const n of [1, 2]) await world.stopGateway(n);
    expect(await (await world.startGateway(1)).ask(TIMEOUT)).toBe('[timeout 500]');
  });

  it('is stored again after a gateway of an older release has reset it', async () => {
    const { world, a } = await twoGateways();
    await a.ask('CONFIG SET timeout 500');
    const { state } = world.gateways.get(2)!.group!;
    await world.settled(state.update('settings', () => encodeJson({ revision: 9, pairs: [] })));
    await world.pass(1000);
    expect(await (await world.startGateway(3)).ask(TIMEOUT)).toBe('[timeout 500]');
  });

  it('is undone by CONFIG UNSET, after which each gateway follows its flags', async () => {
    const { world, a } = await twoGateways();
    await a.ask('CONFIG SET timeout 500 maxclients 7');
    const late = await world.startGateway(3, { timeoutSeconds: 70 });
    expect(await a.ask('CONFIG UNSET timeout x')).toMatch(/^ERR Unknown option/);
    expect(await a.ask('CONFIG UNSET TIMEOUT maxclients', 'CONFIG GET timeout maxclients')).toBe(
      'OK, [maxclients 10000 timeout 0]',
    );
    expect(await late.ask(TIMEOUT)).toBe('[timeout 70]');
  });
});

describe('while only the region of the shared rows is down', () => {
  it('scripts and CONFIG do not wait for it', async () => {
    const cut = Buffer.from('m');
    const regions = [
      { regionId: 1, start: undefined, end: cut, storeIds: [1] },
      { regionId: 2, start: cut, end: undefined, storeIds: [2] },
    ];
    // In a few seeds, including the default one, the first command outlasts two timeouts.
    const world = new GroupWorld({ regions, seed: 2 });
    const [client] = await world.startAll(1);
    const secondsOf = async (...commands: string[]): Promise<number> => {
      const startUs = world.world.nowUs;
      expect(await client!.ask(...commands)).not.toMatch(/ERR|CLUSTERDOWN/);
      return (world.world.nowUs - startUs) / 1e6;
    };
    world.kill(2);
    // The first command waits until a poll has failed.
    expect(await secondsOf('SCRIPT LOAD return(1)')).toBeLessThan(3);
    const load = ['SCRIPT LOAD return(2)', `SCRIPT EXISTS ${'0'.repeat(40)}`];
    expect(await secondsOf(...load, 'CONFIG SET timeout 500', TIMEOUT)).toBeLessThan(0.1);
  });

  it('SCAN does not wait for it', async () => {
    const { world, a } = await twoGateways();
    await a.ask('MSET a 1 b 1 c 1');
    const { rows, urgentRows } = world.links.get(1)!;
    rows.put = rows.get = () => new Promise<never>(() => undefined);
    urgentRows.get = () => Promise.reject(new NokvError('NOKV_TIMEOUT', 'Cannot read'));
    expect(await a.ask('SCAN 0 COUNT 1', 'SCAN 12345 COUNT 1')).toMatch(/\[a\]\], .*\[a\]\]$/);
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
    expect(await b.ask('SCRIPT LOAD return(1)', 'SCRIPT FLUSH', `EVALSHA ${one} 0`)).toMatch(/, OK, NOSCRIPT/);
  });

  it('are not shared if they do not compile, and stay local if the cluster refuses the write', async () => {
    const { world, a } = await twoGateways();
    expect(await a.ask('SCRIPT LOAD return(')).toMatch(/^ERR/);
    expect(await world.settled(world.links.get(1)!.rows.list('scripts/'))).toEqual([]);
    refuseWrites(world, 1);
    expect(await a.ask(`EVALSHA ${await a.ask('SCRIPT LOAD return(3)')} 0`)).toBe('3');
  });

  it.each(['write', 'poll'])('are shared once a %s no longer fails, unless flushed', async (what) => {
    const { world, a, b } = await twoGateways();
    const refuse = () => Promise.reject(new NokvError('NOKV_TIMEOUT', 'Cannot read'));
    const recover =
      what === 'write' ? refuseWrites(world, 1) : patch(world.links.get(1)!.urgentRows, 'get', () => refuse);
    await world.pass(1000);
    const flushed = await a.ask('SCRIPT LOAD return(4)');
    await a.ask('SCRIPT FLUSH');
    const kept = await a.ask('SCRIPT LOAD return(5)');
    expect(await b.ask(`SCRIPT EXISTS ${kept}`)).toBe('[0]');
    recover();
    await world.pass(2000);
    expect(await b.ask(`SCRIPT EXISTS ${flushed} ${kept}`)).toBe('[0 1]');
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
