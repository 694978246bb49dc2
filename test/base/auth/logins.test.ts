/** Logins over the RPC handshake and with plain passwords, their throttle, and the audit log. */

import { beforeEach, describe, expect, it } from 'vitest';
import { AuditLog } from '../../../src/base/auth/audit-log.js';
import { Authenticator } from '../../../src/base/auth/authenticator.js';
import { addPassword, dropOldPasswords, removeUser } from '../../../src/base/auth/catalog-edits.js';
import { type Catalog, EMPTY_CATALOG } from '../../../src/base/auth/catalog.js';
import { Login } from '../../../src/base/auth/login.js';
import type { Env } from '../../../src/base/env.js';
import { ClientConnection } from '../../../src/cluster/rpc/net/client-connection.js';
import { TurnOutbox } from '../../../src/cluster/rpc/net/turn-outbox.js';
import type { AccessControl } from '../../../src/cluster/rpc/services.js';
import { RotatingSecret, sharedSecretOf } from '../../../src/env/shared-secret.js';
import { ANONYMOUS, answerOf, ask, FakeService, requestOf, RpcWorld } from '../../cluster/rpc/rpc-world.js';
import { KeptLog, passwordOf, withAccount } from './catalogs.js';

const NODE = '10.0.0.1';
const FAILED = 'audit: login failed';
let rpc: RpcWorld;
let log: KeptLog;
let node: Env;
let client: Env;
let source: { catalog: Catalog };
let authenticator: Authenticator;
let secret: RotatingSecret;

beforeEach(async () => {
  [rpc, log, secret] = [new RpcWorld(1), new KeptLog(), new RotatingSecret(['old secret'])];
  [node, client] = [rpc.env(NODE), rpc.env('10.0.0.9')];
  source = { catalog: await withAccount(node, EMPTY_CATALOG, 'app', {}) };
  authenticator = new Authenticator(node, source, new AuditLog(log, node.clock));
  const access: AccessControl = { authenticator, handle: () => Promise.resolve(answerOf(-1)) };
  await rpc.serve(node, NODE, new FakeService(), { secret, access });
});

const logIn = (password = passwordOf('app'), user = 'app', env = client) =>
  rpc.connect(env, NODE, { login: new Login(user, () => password) });

describe('the handshake', () => {
  it('refuses a wrong password and an unknown user alike, and logs neither password nor unknown name', async () => {
    const refusal = { code: 'NOKV_DENIED', message: 'Cannot log in: wrong user name or password' };
    await expect(logIn('hunter2')).rejects.toMatchObject(refusal);
    await expect(logIn('x', 'hunter2')).rejects.toMatchObject(refusal);
    expect(log.of(FAILED).map(({ user }) => user)).toEqual(['app', '(unknown)']);
    expect(JSON.stringify(log.lines)).not.toContain('hunter2');
    expect(authenticator.saltingOf('absent')).toEqual(authenticator.saltingOf('absent'));
    expect((await logIn()).isOpen).toBe(true);
  });

  it('lets no user be a store, and no user in without a password or a certificate', async () => {
    const login = new Login('app', () => passwordOf('app'));
    await expect(rpc.connect(client, NODE, { login, storeId: 2 })).rejects.toThrow();
    const bare = rpc.connect(client, NODE, { login: new Login('app') });
    await expect(bare).rejects.toMatchObject({ code: 'NOKV_DENIED' });
  });

  it('refuses a node that cannot prove the password, or that asks for nothing', async () => {
    const user = source.catalog.users[0]!;
    const passwords = [{ ...user.passwords[0]!, serverKey: new Uint8Array(32) }];
    source.catalog = { ...source.catalog, users: [{ ...user, passwords }] };
    await expect(logIn()).rejects.toThrow('the node does not know the password');
    source.catalog = { ...source.catalog, users: [{ ...user, iterations: 1 }] };
    await expect(logIn()).rejects.toThrow('malformed');
    await rpc.serve(rpc.env('10.0.0.2'), '10.0.0.2', new FakeService());
    const login = new Login('app', () => 'x');
    await expect(rpc.connect(client, '10.0.0.2', { login })).rejects.toThrow('no secret');
  });

  it('accepts two passwords, and closes only the connections of the one that is dropped', async () => {
    source.catalog = await addPassword(node, source.catalog, 'app', 'new');
    const [idle, busy, kept] = [await logIn(), await logIn(), await logIn('new')];
    source.catalog = dropOldPasswords(source.catalog, 'app');
    await expect(rpc.settled(ask(busy, requestOf('a')))).rejects.toThrow();
    await rpc.pass(1500);
    expect([idle.isOpen, kept.isOpen]).toEqual([false, true]);
    source.catalog = removeUser(source.catalog, 'app');
    await rpc.pass(1500);
    expect(kept.isOpen).toBe(false);
  });

  it('accepts two secrets, and closes only the connections of the one that is dropped', async () => {
    const connect = (text: string) => rpc.connect(client, NODE, { secret: sharedSecretOf(text) });
    await expect(connect('new secret')).rejects.toThrow('another secret');
    const old = await connect('old secret');
    expect(secret.replace(['new secret', 'old secret'])).toBe(true);
    const [later, kept] = [await connect('old secret'), await connect('new secret')];
    await rpc.pass(1500);
    expect(old.isOpen).toBe(true);
    secret.replace(['new secret']);
    await rpc.pass(1500);
    expect([old.isOpen, later.isOpen, kept.isOpen]).toEqual([false, false, true]);
  });

  it('checks few guesses of one host, however many connections it opens, and does not delay other hosts', async () => {
    const guess = new Login('app', () => 'guess');
    const identity = { ...ANONYMOUS, login: guess };
    const open = () =>
      ClientConnection.open(
        client,
        new TurnOutbox(client.clock),
        { host: NODE, port: 20170 },
        identity,
        () => undefined,
      );
    const guesses = Promise.allSettled(Array.from({ length: 100 }, open));
    await rpc.pass(2000);
    const beforeUs = rpc.world.nowUs;
    await logIn(undefined, 'app', rpc.env('10.0.0.8'));
    expect(rpc.world.nowUs - beforeUs).toBeLessThan(50_000);
    await rpc.settled(guesses);
    expect(log.of(FAILED).length).toBeLessThan(16);
    expect((await logIn()).isOpen).toBe(true);
  });
});

describe('a plain password', () => {
  const check = (password: string, user = 'app') =>
    authenticator.loginByPassword({ user, password: Buffer.from(password), address: '10.0.0.9:1' });

  it('opens a session that ends with the password, also if it was checked before', async () => {
    for (let i = 0; i < 2; i++) expect((await check(passwordOf('app')))?.user).toBe('app');
    const session = await check(passwordOf('app'));
    expect(await check('wrong')).toBeUndefined();
    source.catalog = dropOldPasswords(await addPassword(node, source.catalog, 'app', 'new'), 'app');
    expect([session?.permissions, await check(passwordOf('app'))]).toEqual([undefined, undefined]);
  });

  it('waits behind the wrong guesses of its host, so that a fast answer reveals nothing', async () => {
    await check(passwordOf('app'));
    const guesses = Array.from({ length: 40 }, (_, i) => check(`guess ${i}`));
    const ends = await rpc.settled(Promise.allSettled([...guesses, check(passwordOf('app'))]));
    expect(ends.filter(({ status }) => status === 'fulfilled').length).toBeLessThan(17);
    expect(ends[39]).toMatchObject({ reason: { code: 'NOKV_BUSY' } });
  });
});

it('the audit log limits failures by caller, counts the omitted ones, and keeps all administrative actions', async () => {
  const [noisy, other] = [
    { user: 'a', address: 'h:1' },
    { user: 'b', address: 'h:2' },
  ];
  for (let i = 0; i < 50; i++) {
    authenticator.audit.denied(noisy, 'get', 'more');
    authenticator.audit.administered(noisy, 'split');
  }
  authenticator.audit.denied(other, 'get', 'more');
  await rpc.pass(61_000);
  expect(log.of('audit: denied')).toHaveLength(21);
  expect(log.of('audit: admin request')).toHaveLength(50);
  expect(log.of('audit: lines omitted')).toMatchObject([{ of: 'audit: denied', lines: 30 }]);
});
