/** Function libraries through the gateway. Redis' own suite (unit/functions) covers the error replies in detail. */

import { describe, expect, it } from 'vitest';
import { OneNodeCluster } from '../backend/cluster/cluster-fixture.js';
import { killAndServe, serve } from '../backend/embedded/backend-fixture.js';
import { bytesOf } from '../rdb/sample-data.js';
import { ScriptFixture } from './script-fixture.js';

const library = (name: string, body: string, functionName = name): string =>
  `#!lua name=${name}\nlocal calls = 0\nredis.register_function('${functionName}', function(keys, args) ${body} end)`;

const BUMP = library('bump', "return redis.call('incrby', keys[1], args[1])");
const COUNTER = library('count', 'calls = calls + 1 return calls');

const cluster = OneNodeCluster.forTests(undefined, ['m']);

async function onCluster(): Promise<ScriptFixture> {
  const f = await ScriptFixture.on(cluster);
  await f.client.ask('FUNCTION FLUSH');
  return f;
}

describe.each([
  ['a database', () => ScriptFixture.embedded()],
  ['a cluster of two regions', onCluster],
])('functions on %s', (_, open) => {
  it('are loaded, called and deleted in the order of a transaction, and outlast FLUSHALL', async () => {
    const f = await open();
    await f.client.ask('MULTI', 'FCALL bump 1 a 2');
    await f.ask('FUNCTION', 'LOAD', BUMP);
    await f.ask('FUNCTION', 'LOAD', library('other', 'return 1', 'BUMP'));
    await f.client.ask('FCALL BUMP 1 a 2', 'FLUSHALL', 'FCALL bump 1 a 3');
    expect(await f.ask('EXEC')).toBe('[ERR Function not found bump ERR Function BUMP already exists 2 OK 3]');
    expect(await f.client.ask('KEYS *', 'FUNCTION LIST LIBRARYNAME B*', 'FCALL_RO bump 0')).toBe(
      '[a], [[library_name bump engine LUA functions [[name bump description nil flags []]]]], ' +
        'ERR Can not execute a script with write flag using *_ro command.',
    );
    expect(await f.client.ask('FUNCTION DELETE bump', 'FCALL bump 1 a 1', 'FUNCTION STATS')).toBe(
      'OK, ERR Function not found, [running_script nil engines [LUA [libraries_count 0 functions_count 0]]]',
    );
  });

  it('restore a payload entirely or not at all', async () => {
    const f = await open();
    for (const code of [BUMP, COUNTER]) await f.ask('FUNCTION', 'LOAD', code);
    const payload = Buffer.from(await f.ask('FUNCTION', 'DUMP'), 'latin1');
    await f.client.ask('FUNCTION FLUSH');
    await f.ask('FUNCTION', 'LOAD', library('mine', 'return 7', 'count'));
    expect(await f.ask('FUNCTION', 'RESTORE', payload, 'REPLACE')).toBe('ERR Function count already exists');
    expect(await f.client.ask('FCALL bump 0', 'FCALL count 0')).toBe('ERR Function not found, 7');
    expect(await f.ask('FUNCTION', 'RESTORE', payload, 'FLUSH')).toBe('OK');
    expect(await f.client.ask('FCALL bump 1 a 5', 'FCALL count 0')).toBe('5, 1');
    expect(await f.ask('FUNCTION', 'RESTORE', bytesOf('f5 0a00'))).toMatch(/checksum are wrong/);
  });

  it('report a slow function, which only FUNCTION KILL ends', async () => {
    const f = await open();
    await f.ask('FUNCTION', 'LOAD', library('spin', "redis.call('incr', 'a') while true do end"));
    f.tickMs = 100;
    f.client.send('FCALL spin 0');
    await f.pause();
    const other = f.peers.connect();
    expect(await other.ask('SCRIPT KILL')).toMatch(/^BUSY .* FUNCTION KILL /);
    expect(await other.ask('FUNCTION STATS', 'FUNCTION KILL')).toBe(
      '[running_script [name spin command [FCALL spin 0] duration_ms 5000] engines [LUA [libraries_count 1 functions_count 1]]], OK',
    );
    expect(await f.client.read()).toMatch(/^ERR Script killed/);
    expect(await f.client.ask('GET a')).toBe('nil');
  });
});

describe('a library in a database', () => {
  it('survives a kill, and keeps its variables between calls', async () => {
    const served = await serve();
    await new ScriptFixture(served.env, served.backend).ask('FUNCTION', 'LOAD', COUNTER);
    const { env, backend } = await killAndServe(served);
    const { client } = new ScriptFixture(env, backend);
    expect(await client.ask('FCALL count 0', 'SCRIPT FLUSH', 'FCALL count 0')).toBe('1, OK, 2');
  });

  it('is refused if it does not end or exceeds a limit, and the old version stays', async () => {
    const f = await ScriptFixture.embedded();
    await f.ask('FUNCTION', 'LOAD', COUNTER);
    const replace = (code: string): Promise<string> =>
      f.ask('FUNCTION', 'LOAD', 'REPLACE', `#!lua name=count\n${code}`);
    const many = "for i = 0, 10000 do redis.register_function('f' .. i, function() end) end";
    expect(await replace(many)).toMatch(/can have 10000 functions/);
    expect(await replace("redis.register_function(('f'):rep(1025), function() end)")).toMatch(
      /at most 1024 characters/,
    );
    f.tickMs = 100;
    expect(await replace('while true do end')).toMatch(/FUNCTION LOAD timeout$/);
    expect(await f.client.ask('FCALL count 0')).toBe('1');
  });

  it('is refused above maxmemory, like a call that may write', async () => {
    const f = await ScriptFixture.embedded();
    await f.ask('FUNCTION', 'LOAD', BUMP);
    f.peers.gateway.config.cache.bytesMax = 2 ** 30;
    f.peers.gateway.config.onChange();
    // The fixture's clock never ends a sleep, so the gateway cannot measure its data.
    Object.defineProperties(f.peers.gateway.sizeLimit, {
      isFull: { value: true },
      isBehind: { value: false },
    });
    expect(await f.ask('FUNCTION', 'LOAD', COUNTER)).toMatch(/^OOM /);
    expect(await f.client.ask('FCALL bump 1 a 1', 'FUNCTION FLUSH')).toMatch(/^OOM .*, OK$/);
  });

  it('may use the name that Valkey gives the API', async () => {
    const f = await ScriptFixture.embedded();
    await f.ask('FUNCTION', 'LOAD', BUMP.replaceAll('redis.', 'server.'));
    expect(await f.client.ask('FCALL bump 1 a 4')).toBe('4');
  });
});

describe('the gateways of a cluster', () => {
  it('see each change at once', async () => {
    const [first, second] = [await onCluster(), await onCluster()];
    for (const version of ['1', '2']) {
      await first.ask('FUNCTION', 'LOAD', 'REPLACE', library('v', `return ${version}`));
      expect(await second.client.ask('FCALL v 0')).toBe(version);
    }
    await first.client.ask('FUNCTION FLUSH');
    expect(await second.client.ask('FCALL v 0')).toBe('ERR Function not found');
  });

  it('lose none of the libraries that they load concurrently', async () => {
    const gateways = [await onCluster(), await onCluster()];
    await Promise.all(gateways.map((f, i) => f.ask('FUNCTION', 'LOAD', library(`l${i}`, ''))));
    expect(await gateways[0]!.client.ask('FUNCTION STATS')).toContain('libraries_count 2');
  });

  it('keep nothing of a discarded run in the variables of a library', async () => {
    const f = await onCluster();
    const body = "calls = calls + 1 redis.call('get', 'a') redis.call('get', 'z') return calls";
    await f.ask('FUNCTION', 'LOAD', library('count', body));
    expect(await f.client.ask('FCALL count 0')).toBe('1');
  });
});
