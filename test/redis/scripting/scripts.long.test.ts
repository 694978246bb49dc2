/** Scripts through the gateway: the cache, transactions, runs that are repeated, and limits. */

import { describe, expect, it } from 'vitest';
import { CACHED_SCRIPTS_MAX } from '../../../src/redis/scripting/scripts.js';
import { OneNodeCluster } from '../backend/cluster/cluster-fixture.js';
import { ScriptFixture } from './script-fixture.js';

const SHA_OF_RETURN_1 = 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db';
const NO_SCRIPT = 'NOSCRIPT No matching script. Please use EVAL.';
const KILLED = 'ERR Script killed by user with SCRIPT KILL...';
const STOPPED = 'ERR Script stopped, nothing was written: ';
const FOR_EVER = "redis.call('incr', 'a') while true do end";

const cluster = OneNodeCluster.forTests(undefined, ['b', 'k']);

describe.each([
  ['a database', () => ScriptFixture.embedded()],
  ['a cluster of three regions', () => ScriptFixture.on(cluster)],
])('scripts on %s', (_, open) => {
  it('loads, finds and flushes scripts in the order of a transaction', async () => {
    const f = await open();
    const call = `EVALSHA ${SHA_OF_RETURN_1.toUpperCase()} 0`;
    await f.client.ask('MULTI', `SCRIPT EXISTS ${SHA_OF_RETURN_1}`);
    await f.ask('SCRIPT', 'LOAD', 'return 1');
    await f.client.ask(call, 'SCRIPT FLUSH', 'INCR a', call);
    expect(await f.ask('EXEC')).toBe(`[[0] ${SHA_OF_RETURN_1} 1 OK 1 ${NO_SCRIPT}]`);
  });

  it('follows undeclared keys inside pcall and coroutines, and counts each call once', async () => {
    const f = await open();
    await f.client.ask('MSET a z z c c m m end');
    const script = `local key, caught = 'a', 0
      local function step() key = redis.call('get', key) end
      for i = 1, 2 do
        if not pcall(step) then caught = caught + 1 end
        if not coroutine.resume(coroutine.create(step)) then caught = caught + 1 end
      end
      return {key, caught}`;
    expect(await f.eval(script)).toBe('[end 0]');
    expect(await f.ask('INFO', 'commandstats')).toContain('cmdstat_get:calls=4,');
  });

  it('keeps writes and messages that came before an error', async () => {
    const f = await open();
    const listener = await f.peers.after('SUBSCRIBE c');
    const script = "redis.call('publish', 'c', 'm') redis.call('incr', 'a') error('late')";
    expect(await f.eval(script)).toMatch(/^ERR user_script:1: late script: /);
    expect(await f.client.ask('GET a', 'PUBLISH c last')).toBe('1, 1');
    expect(await listener.read(2)).toBe('[message c m], [message c last]');
  });

  it('keeps SELECT and setresp to the script', async () => {
    const f = await open();
    await f.client.ask('HELLO 3', 'MULTI');
    await f.eval("redis.call('select', 2) redis.call('set', 'a', 'two')");
    await f.client.ask('GET a', 'HSET h f v', 'HRANDFIELD h 1 WITHVALUES', 'SELECT 2', 'GET a');
    expect(await f.ask('EXEC')).toBe('[nil nil 1 [[f v]] OK two]');
  });

  it.each(['math.random()', "table.concat(redis.call('time'))"])('gives each call its own %s', async (name) => {
    const f = await open();
    for (let i = 0; i < 5; i++) f.send('EVAL', `return redis.call('incr', ${name})`, '0');
    expect(await f.client.read(5)).toBe('1, 1, 1, 1, 1');
  });

  /** The first run of a script ends after 50 checks of time. */
  async function openSlow(): Promise<ScriptFixture> {
    const f = await open();
    f.tickMs = 100;
    return f;
  }

  it('answers other clients with BUSY, and undoes a script that is killed', async () => {
    const f = await openSlow();
    f.send('EVAL', FOR_EVER, '0');
    f.send('GET', 'a');
    await f.pause();
    const other = f.peers.connect();
    expect(await other.ask('PING', 'MULTI', 'EXEC')).toMatch(/^BUSY .*, OK, EXECABORT .* BUSY /);
    expect(await other.ask('SCRIPT KILL', 'SCRIPT KILL')).toMatch(/^OK, NOTBUSY /);
    expect(await f.client.read(2)).toBe(`${KILLED}, nil`);
  });

  it.each([
    [[], [], '1, 2, 3'],
    [['MULTI'], ['EXEC'], '1, OK, QUEUED, [2], 3'],
  ])('finishes a slow script once, in the order of its pipeline %j', async (before, after, replies) => {
    const f = await openSlow();
    f.client.send('INCR a', ...before);
    f.send('EVAL', "local n = redis.call('incr', 'a') for i = 1, 70 do redis.call('ping') end return n", '0');
    f.client.send(...after, 'INCR a');
    (await f.pause())();
    expect(await f.client.read(replies.split(',').length)).toBe(replies);
  });

  it('gives a script up at the limit, with its whole transaction', async () => {
    const f = await openSlow();
    await f.client.ask('CONFIG SET nokv-script-time-limit 500', 'MULTI', 'SET z 1');
    await f.eval(FOR_EVER);
    f.send('EXEC');
    for (let i = 0; i < 3; i++) (await f.pause())();
    expect(await f.client.read()).toContain(`${STOPPED}it takes more than 500 ms`);
    expect(await f.client.ask('MGET a z')).toBe('[nil nil]');
  });

  it('ends a script when the server stops', async () => {
    const f = await openSlow();
    f.send('EVAL', FOR_EVER, '0');
    await f.pause();
    void f.peers.gateway.close(60_000);
    expect(await f.client.read()).toBe(`${STOPPED}the server shuts down`);
  });
});

describe('limits of scripts', () => {
  const doubled = 'local t = {} for i = 1, 60 do t = {t, t, t, t} end';

  it.each([
    'while true do pcall(function() while true do end end) end',
    'xpcall(error, function() while true do end end)',
    'coroutine.wrap(function() while true do end end)()',
    "string.find(('a'):rep(500), ('a*'):rep(20) .. 'b')",
    `${doubled} cjson.encode(t)`,
    `${doubled} cmsgpack.pack(t)`,
    `${doubled} return t`,
  ])('can end %s', async (script) => {
    const f = await ScriptFixture.embedded();
    f.tickMs = 2000;
    f.send('EVAL', script, '0');
    await f.pause();
    await f.peers.after('SCRIPT KILL');
    expect(await f.client.read()).toBe(KILLED);
    expect(await f.eval('return 1')).toBe('1');
  });

  it('counts copied bytes as work, so it can end a short loop that copies large strings', async () => {
    const f = await ScriptFixture.embedded();
    f.tickMs = 100;
    // The loop itself is too short for the 50 checks of time after which a script pauses.
    f.send('EVAL', 'for i = 1, 200 do local copy = i .. ARGV[1] end', '0', Buffer.alloc(2 ** 20));
    await f.pause();
    await f.peers.after('SCRIPT KILL');
    expect(await f.client.read()).toBe(KILLED);
  });

  it.each([
    ['memory', `local s = ARGV[1] s = s${' .. s'.repeat(15)} return s${' .. s'.repeat(70)}`],
    ['stack', "return ('a'):rep(5e5):find(('a?'):rep(5e5))"],
  ])('undoes a script that runs out of %s', async (what, work) => {
    const f = await ScriptFixture.embedded();
    const reply = await f.eval(`redis.call('set', 'a', 1) pcall(function() ${work} end)`, Buffer.alloc(2 ** 20));
    expect(reply).toMatch(new RegExp(`^${STOPPED}.*${what}`));
    expect(await f.eval("return redis.call('exists', 'a')")).toBe('0');
  });

  it('leaves nothing for the next script', async () => {
    const f = await ScriptFixture.embedded();
    await f.eval('cjson.encode_max_depth(1) select(2, pairs(_G)).cjson = nil ARGV[1] = 1');
    expect(await f.eval('return {cjson.encode({{1}}), #ARGV}')).toBe('[[[1]] 0]');
  });

  it.each([
    ['EVAL_RO', "redis.call('del', 'a')", 'Write commands are not allowed'],
    ['EVAL', "#!lua flags=no-writes\nredis.call('publish', 'a', 'b')", '@user_script:2.'],
    ['EVAL_RO', '#!lua\nreturn 1', 'with write flag using *_ro'],
    ['EVAL', '#!lua flags=fast\n', 'Unexpected flag in script shebang: fast'],
  ])('refuses %s %j', async (command, script, words) => {
    const f = await ScriptFixture.embedded();
    expect(await f.ask(command, script, '0')).toContain(words);
  });

  it('evicts the oldest script of EVAL, and none of SCRIPT LOAD', async () => {
    const f = await ScriptFixture.embedded();
    const loaded = await f.ask('SCRIPT', 'LOAD', 'return 0');
    for (let i = 1; i <= CACHED_SCRIPTS_MAX + 1; i++) await f.eval(`return ${i}`);
    expect(await f.client.ask(`EVALSHA ${loaded} 0`, `EVALSHA ${SHA_OF_RETURN_1} 0`)).toBe(`0, ${NO_SCRIPT}`);
  });
});
