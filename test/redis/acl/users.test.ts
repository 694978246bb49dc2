/** Logins, the ACL commands and revocations on a workdir. */

import { describe, expect, it } from 'vitest';
import { addPassword, dropOldPasswords, revokePrefix } from '../../../src/base/auth/catalog-edits.js';
import { passwordOf } from '../../base/auth/catalogs.js';
import { killAndServe } from '../backend/embedded/backend-fixture.js';
import { request } from '../gateway-fixture.js';
import { call, withUsers } from './acl-fixture.js';

const APP = { app: { write: ['a:'], read: ['r:'] } };
const NO_KEY = 'NOPERM No permissions to access a key';
const REMOTE = '10.0.0.9:1';

describe('the default user of a node with a secret', () => {
  it.each([{}, APP])('is off while it has no password, with the users %j', async (accounts) => {
    const { peers } = await withUsers(accounts, {}, undefined, true);
    const peer = peers.connect();
    for (const login of [
      ['AUTH', ''],
      ['AUTH', 'default', ''],
      ['AUTH', 'default', 'any'],
    ]) {
      expect(await call(peer, ...login)).toMatch(/^WRONGPASS/);
    }
    expect(await peer.ask('GET b')).toMatch(/^NOAUTH/);
  });

  it('is on with requirepass, and off again without it', async () => {
    const { peers, root } = await withUsers({}, { password: 'secret' }, undefined, true);
    expect(await root.ask('AUTH secret', 'SET b 1')).toBe('OK, OK');
    expect(await call(root, 'CONFIG', 'SET', 'requirepass', '')).toBe('OK');
    expect(await peers.connect().ask('GET b')).toMatch(/^NOAUTH/);
  });

  it('is not opened by a stored nopass, but by a stored password', async () => {
    const { peers, as } = await withUsers({ boss: { roles: ['admin'] } }, {}, undefined, true);
    const boss = await as('boss');
    expect(await boss.ask('ACL SETUSER default -flushall', 'ACL LIST')).toContain('user default off nopass');
    expect(await peers.connect().ask('GET b', 'AUTH default any')).toMatch(/^NOAUTH.*, WRONGPASS/);
    expect(await boss.ask('ACL SETUSER default >stored')).toBe('OK');
    expect(await peers.connect().ask('AUTH stored', 'SET b 1')).toBe('OK, OK');
  });
});

describe('a login', () => {
  it('holds back the rest of a pipeline, and HELLO answers in the chosen protocol', async () => {
    const { peers } = await withUsers(APP, { password: 'secret' });
    const peer = peers.connect();
    peer.socket.send(
      Buffer.concat([request('HELLO', '3', 'AUTH', 'app', passwordOf('app')), request('ACL', 'WHOAMI')]),
    );
    let text = '';
    for (; !text.endsWith('app\r\n'); await peer.step()) text += peer.socket.takeReceived().toString();
    expect(text).toMatch(/^%7/);
    expect(await peer.ask('AUTH app wrong', 'ACL WHOAMI', 'RESET', 'PING')).toMatch(/^WRONGPASS.*, app, RESET, NOAUTH/);
    expect(await peer.ask('AUTH app secret', 'AUTH secret\0', 'AUTH secret', 'SET b 1')).toMatch(
      /^WRONGPASS.*, WRONGPASS.*, OK, OK$/,
    );
  });

  it('takes either password of a rotation, and ends with its own password', async () => {
    const { peers, store, env, as } = await withUsers(APP);
    const old = await as('app');
    await store.change((catalog) => addPassword(env, catalog, 'app', 'new'));
    const renewed = await peers.after('AUTH app new');
    expect(await old.ask('ACL WHOAMI')).toBe('app');
    await store.change((catalog) => dropOldPasswords(catalog, 'app'));
    expect([await old.read(), await renewed.ask('ACL WHOAMI')]).toEqual(['closed', 'app']);
  });

  it('waits after five failures', async () => {
    const { peers, env } = await withUsers(APP);
    const peer = await peers.after(...Array<string>(5).fill('AUTH app wrong'));
    peer.socket.send(request('AUTH', 'app', passwordOf('app')));
    for (let turn = 0; turn < 20; turn++) await peer.step();
    expect(peer.take()).toBeUndefined();
    env.clock.advance(50);
    expect(await peer.read()).toBe('OK');
  });

  it('is required once the default user is off, which lifts protected mode and survives a crash', async () => {
    const first = await withUsers(APP);
    const [other, refused] = [await first.peers.after('PING'), first.peers.connect(REMOTE)];
    expect(await refused.read()).toMatch(/^DENIED/);
    expect(await first.root.ask('ACL SETUSER default off', 'PING')).toBe('OK, PONG');
    expect(await other.read()).toBe('closed');
    const { peers, store, as } = await withUsers({}, {}, await killAndServe(first));
    const stranger = peers.connect(REMOTE);
    expect(await stranger.ask('GET a:1', 'AUTH default any')).toMatch(/^NOAUTH.*, WRONGPASS/);
    expect(await (await as('app')).ask('SET a:1 1')).toBe('OK');
    // A remote client that was admitted in order to log in must not inherit an open default user.
    await store.change((catalog) => ({
      ...catalog,
      users: catalog.users.filter(({ name }) => name !== 'default'),
    }));
    expect(await stranger.read()).toBe('closed');
  });
});

describe('a restricted user', () => {
  it('is checked on the fast path, in SORT, in tracking and in scripts', async () => {
    const { as, root } = await withUsers(APP);
    await root.ask('MSET r:1 1 b 2', 'RPUSH a:l 1');
    await call(
      root,
      'FUNCTION',
      'LOAD',
      "#!lua name=l\nredis.register_function('f', function(_, a) return redis.call('get', a[1]) end)",
    );
    const app = await as('app');
    expect(await app.ask('GET r:1', 'GET b', 'GET r:1')).toBe(`1, ${NO_KEY}, 1`);
    expect(await app.ask('SET a:1 1', 'SET r:1 2', 'SET a 2')).toBe(`OK, ${NO_KEY}, ${NO_KEY}`);
    expect(await app.ask('SORT a:l BY nosort', 'SORT a:l LIMIT 0 1 GET r:*')).toMatch(
      /^\[1\], ERR GET option of SORT denied/,
    );
    expect(await app.ask('CLIENT TRACKING ON BCAST', 'CLIENT TRACKING ON BCAST PREFIX r:')).toBe(`${NO_KEY}, OK`);
    const script = "return {redis.acl_check_cmd('get',ARGV[1]),redis.pcall('get',ARGV[1])}";
    expect(await call(app, 'EVAL', script, '0', 'r:1')).toBe('[1 1]');
    expect(await call(app, 'EVAL', script, '0', 'b')).toMatch(/^\[nil ERR ACL failure in script: .* 'b' key\]$/);
    expect(await app.ask('MULTI', 'FCALL f 0 r:1', 'FCALL f 0 b', 'EXEC')).toMatch(/\[1 ERR ACL failure in script/);
    expect(await root.ask('FCALL f 0 b', 'ACL LOG 1')).toMatch(
      /^2, .*count 2 reason key context lua object b username app/,
    );
  });

  it('loses its queued, blocked and subscribed commands with its rights', async () => {
    const { peers, store, root, as } = await withUsers(APP);
    await root.ask('ACL SETUSER app &news +monitor');
    const [queued, blocked, subscriber, monitor] = [await as('app'), await as('app'), await as('app'), await as('app')];
    await Promise.all([queued.ask('MULTI', 'SET a:1 1'), subscriber.ask('SUBSCRIBE news')]);
    blocked.send('BLPOP a:l 0');
    while (peers.gateway.blocked.awaitedKeys().length === 0) await blocked.step();
    await monitor.ask('MONITOR');
    await root.ask('ACL SETUSER app -monitor');
    expect(await monitor.read()).toBe('closed');
    await store.change((catalog) => revokePrefix(catalog, 'app', Buffer.from('a:')));
    expect(await blocked.read()).toBe(NO_KEY);
    expect(await queued.ask('EXEC')).toMatch(/^NOPERM ACLs rules changed/);
    expect(await root.ask('PUBLISH news 1', 'ACL SETUSER app resetchannels', 'PUBLISH news 2', 'EXISTS a:1')).toBe(
      '1, OK, 0, 0',
    );
    expect(await root.ask('ACL DELUSER app absent')).toBe('1');
    expect(await queued.read()).toBe('closed');
  });
});

it('ACL SETUSER applies all of its rules or none', async () => {
  const { root } = await withUsers();
  expect(await root.ask('ACL SETUSER app on nopass %R~r:* &news +@read -keys (+set ~a:*)')).toBe('OK');
  const listed = await root.ask('ACL LIST');
  expect(listed).toContain(
    'user app on nopass sanitize-payload %R~r:* resetchannels &news -@all +@read -keys (~a:* resetchannels -@all +set)',
  );
  const bad = ['app off +nothing', 'app off (+get', 'app off #abc', 'a:b on', `app off ~${'x'.repeat(70_000)}`];
  for (const rules of bad) expect(await root.ask(`ACL SETUSER ${rules}`)).toMatch(/^ERR /);
  expect(await root.ask('ACL LIST')).toBe(listed);
  expect(await root.ask('ACL DRYRUN app set a:1 1', 'ACL DRYRUN app set r:1 1')).toMatch(
    /^OK, User app has no permissions/,
  );
});

it('no log holds a password, and the audit log holds no key', async () => {
  const { peers, root, audit, as } = await withUsers(APP, { slowlogMicroseconds: 0 });
  const monitor = await peers.after('MONITOR');
  await (await as('app')).ask('GET hidden');
  await root.ask(
    'ACL SETUSER app >hidden',
    'ACL DRYRUN app AUTH hidden',
    'AUTH app hidden2',
    'HELLO 2 AUTH app hidden2',
  );
  await root.ask('CONFIG SET requirepass hidden', 'MULTI', 'ACL SETUSER app <hidden', 'EXEC', 'ECHO last');
  let shown = await root.ask('SLOWLOG GET 100', 'ACL LIST');
  while (!shown.endsWith('"last"')) shown += await monitor.read();
  expect(shown + JSON.stringify(audit.lines)).not.toContain('hidden');
  expect(audit.lines.map(({ event, user, action }) => `${event} ${user} ${action ?? ''}`)).toEqual([
    'audit: admin request default redis monitor',
    'audit: denied app redis get',
    'audit: admin request default redis acl|setuser',
    'audit: login failed app ',
    'audit: login failed app ',
    'audit: admin request default redis config|set',
    'audit: admin request default redis acl|setuser',
  ]);
});
