/**
 * Every RPC and every HTTP route, against every kind of identity. The expectations are written down apart from the
 * product's tables.
 */

import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { AuditLog } from '../../../src/base/auth/audit-log.js';
import { Authenticator } from '../../../src/base/auth/authenticator.js';
import { CATALOG_KEY } from '../../../src/base/auth/catalog-codec.js';
import { type Catalog, EMPTY_CATALOG } from '../../../src/base/auth/catalog.js';
import { PEER_PERMISSIONS } from '../../../src/base/auth/permissions.js';
import { MEASURES } from '../../../src/cluster/pd/dashboard/traffic-history.js';
import { ANY_READER, markerPut, noncePut } from '../../../src/cluster/raftstore/log-backup/log-marker.js';
import { WAITS_TO_BE_ADDED } from '../../../src/cluster/raftstore/region/bootstrap-agreement.js';
import type { Call, Request } from '../../../src/cluster/rpc/messages/calls.js';
import { BLANK_RECORD } from '../../../src/cluster/rpc/messages/cluster-record.js';
import { ClientConnection } from '../../../src/cluster/rpc/net/client-connection.js';
import { serveRpc } from '../../../src/cluster/rpc/net/server.js';
import { TurnOutbox } from '../../../src/cluster/rpc/net/turn-outbox.js';
import { FAMILY_DEFAULT, FAMILY_REPLICATED_SYSTEM } from '../../../src/engine/key.js';
import { startMetricsServer } from '../../../src/env/metrics/metrics-server.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { sharedSecretOf } from '../../../src/env/shared-secret.js';
import { AccessGuard } from '../../../src/server/access/access-guard.js';
import { needOf } from '../../../src/server/access/call-rules.js';
import { gateOf } from '../../../src/server/access/http-gate.js';
import { OVERVIEWS, PdSite } from '../../../src/server/pd/pd-site.js';
import { KeptLog, passwordOf } from '../../base/auth/catalogs.js';
import { requestFor } from '../../cluster/rpc/request-for.js';
import { answerOf, ask, FakeService } from '../../cluster/rpc/rpc-world.js';
import { samplesAt } from '../../cluster/rpc/sample-calls.js';
import { regionStatus } from '../../library/client/admin/node-statuses.js';
import { loginOf, SECRET, SecuredWorld } from './secured-world.js';

const ACCOUNTS = {
  nobody: {},
  stranger: { write: ['b', 'e', 'x'] },
  reader: { read: ['c', 'd', 'f'] },
  writer: { read: ['f'], write: ['c', 'd'] },
  readsAll: { read: [''] },
  writesAll: { write: [''] },
  watcher: { roles: ['monitor'] },
  root: { roles: ['admin'] },
};
type Identity = keyof typeof ACCOUNTS | 'secret';

const PEERS: readonly Identity[] = ['secret'];
const ADMINS: readonly Identity[] = ['root', ...PEERS];
const MONITORS: readonly Identity[] = ['watcher', ...ADMINS];
const ALL_WRITERS: readonly Identity[] = ['writesAll', ...ADMINS];
const ALL_READERS: readonly Identity[] = ['readsAll', ...ALL_WRITERS];
const WRITERS: readonly Identity[] = ['writer', ...ALL_WRITERS];
const READERS: readonly Identity[] = ['reader', 'writer', ...ALL_READERS];
const EVERYBODY = [...Object.keys(ACCOUNTS), 'secret'] as readonly Identity[];

const ALLOWED: Record<Call['kind'], readonly Identity[]> = {
  ...{ status: EVERYBODY, timestamp: EVERYBODY, 'region-timestamp': EVERYBODY },
  ...{ get: READERS, scan: READERS, estimate: READERS, changes: READERS, validate: READERS },
  ...{ backup: READERS, history: ALL_READERS, 'content-digest': READERS, survey: ALL_READERS },
  ...{
    write: WRITERS,
    prewrite: WRITERS,
    resolve: WRITERS,
    reserve: WRITERS,
    execute: ALL_WRITERS,
  },
  ...{ ingest: WRITERS, piece: WRITERS, assemble: WRITERS, view: MONITORS, report: PEERS, term: PEERS },
  ...{ lead: ADMINS, members: ADMINS, split: ADMINS, merge: ADMINS, join: ADMINS, forget: ADMINS },
  ...{ 'drop-history': ADMINS, 'realign-time': ADMINS, recover: ADMINS, digest: ADMINS },
  ...{ ids: ADMINS, stores: ADMINS, record: ADMINS, access: ADMINS, compact: ADMINS },
  ...{ clients: ADMINS, inspect: ADMINS },
};

const secret = sharedSecretOf(SECRET);
const world = new SecuredWorld({ stores: [1] });
const connections = new Map<Identity, ClientConnection>();
const service = new FakeService();
let served = 0;

const requestOf = (call: Call): Request => {
  return requestFor(call);
};

/** A second server with the node's users guards a service that does nothing, so that any call is harmless. */
beforeAll(async () => {
  await (await world.start()).addAccounts(ACCOUNTS);
  const [env, address] = [world.storeEnvs.get(1)!, { host: '10.0.0.1', port: 1 }];
  const access = new AccessGuard(env, {
    opened: world.nodes.get(1)!,
    service,
    auditLog: world.audit,
  });
  service.reply = () => {
    served++;
    return answerOf(-1);
  };
  await world.settled(serveRpc(env, address, { storeId: 1, secret, access }, service));
  const client = world.clientEnv();
  for (const name of EVERYBODY) {
    const proof = name === 'secret' ? { secret } : { secret: undefined, login: loginOf(name) };
    const identity = { clusterId: '', storeId: 0, wantedStoreId: 0, tls: undefined, ...proof };
    const outbox = new TurnOutbox(client.clock);
    const opening = ClientConnection.open(client, outbox, address, identity, () => undefined);
    connections.set(name, await world.settled(opening));
  }
});

/** Sends a call as every identity, and checks that exactly the expected ones are served. */
async function expectAllowed(call: Call, expected: readonly Identity[], restoreRun?: number) {
  const before = served;
  const sent = [...connections.values()].map((one) => ask(one, { ...requestOf(call), restoreRun }));
  const responses = await world.settled(Promise.all(sent));
  const allowed = EVERYBODY.filter((_, i) => responses[i]?.failure?.code !== 'NOKV_DENIED');
  expect(allowed, JSON.stringify(call).slice(0, 300)).toEqual(EVERYBODY.filter((name) => expected.includes(name)));
  expect(served - before).toBe(call.kind === 'access' ? 0 : allowed.length);
}

/** Yields copies of a value, in each of which one field that `isChosen` accepts is replaced. */
function* withOneField<T>(value: T, isChosen: (name: string, parent: object) => boolean, by: unknown): Iterable<T> {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return;
  for (const [name, field] of Object.entries(value) as [string, unknown][]) {
    const others = isChosen(name, value) ? [by] : withOneField(field, isChosen, by);
    for (const other of others) {
      yield Object.assign(Array.isArray(value) ? [...(value as unknown[])] : { ...value }, {
        [name]: other,
      }) as T;
    }
  }
}

describe('an RPC', () => {
  const samples = Object.values(samplesAt(1, 1000)).flat();
  const ofRows = samples.filter(({ kind }) => [READERS, WRITERS].includes(ALLOWED[kind]));
  const ofAllKeys = ({ kind }: Call) => (ALLOWED[kind] === READERS ? ALL_READERS : ALL_WRITERS);
  const [key, range] = [Buffer.from('d'), { family: FAMILY_DEFAULT, start: undefined, end: undefined }];

  it('is served for exactly the identities that may make it', async () => {
    for (const call of samples) {
      const isListing =
        (call.kind === 'stores' && call.step === 'look') ||
        (call.kind === 'inspect' && call.question.subject === 'space');
      if (call.kind === 'clients' && call.step === 'list') await expectAllowed(call, EVERYBODY);
      else await expectAllowed(call, isListing ? MONITORS : ALLOWED[call.kind]);
    }
    await expectAllowed({ kind: 'record', merge: undefined }, EVERYBODY);
    const { record } = world.nodes.get(1)!.cluster;
    const noted = { ...record, lastBackup: { value: 5, revision: 1 } };
    await expectAllowed({ kind: 'record', merge: noted }, ALL_READERS);
    await expectAllowed({ kind: 'record', merge: { ...noted, bannedStores: [9] } }, ADMINS);
    await expectAllowed({ kind: 'record', merge: { ...record, lastBackup: { value: 5, revision: 2 ** 32 } } }, ADMINS);
    await expectAllowed({ kind: 'access', offer: undefined }, ADMINS);
    await expectAllowed({ kind: 'status' }, ADMINS, 7);
    await expectAllowed({ kind: 'timestamp', count: 257, above: 0, oldest: 0 }, ALL_WRITERS);
  });

  it('is denied if any one of its keys or bounds lies outside the prefixes', async () => {
    const outside = [
      [['key', 'first', 'start'], Buffer.from('a')],
      [['last', 'end', 'start'], Buffer.from('g')],
      [['end'], Buffer.of()],
      [['start', 'end'], undefined],
      [['keys'], [key, Buffer.from('a')]],
    ] as const;
    for (const call of ofRows) {
      for (const [names, by] of outside) {
        // The key of a feed's position and the routing key of a resolution give access to no row.
        const isChosen = (name: string, parent: object): boolean =>
          (names as readonly string[]).includes(name) && !('version' in parent || 'step' in parent);
        for (const variant of withOneField(call, isChosen, by)) await expectAllowed(variant, ofAllKeys(call));
      }
    }
  });

  it('needs all keys for a hidden column family, and an administrator for the internal ones', async () => {
    const isFamily = (name: string): boolean => name === 'family';
    for (const call of ofRows) {
      for (const variant of withOneField(call, isFamily, 0x60)) await expectAllowed(variant, ofAllKeys(call));
      for (const variant of withOneField(call, isFamily, 0x11)) await expectAllowed(variant, ADMINS);
    }
  });

  it('lets a reader of all keys write its own marker of a change log, and nothing beside it', async () => {
    const putOf = (owner: string) => markerPut(`0123456789abcdef/${owner}`, 1);
    const put = putOf('readsAll');
    const write = { kind: 'write', conditions: [], operations: [put] } as const;
    await expectAllowed(write, ALL_READERS);
    await expectAllowed({ ...write, operations: [putOf(ANY_READER)] }, ALL_READERS);
    const nonce = noncePut({ nonce: '0123456789abcdef', marks: '1:2:3:4:5,'.repeat(99) });
    await expectAllowed({ ...write, operations: [nonce] }, ALL_READERS);
    await expectAllowed({ ...write, operations: [{ ...nonce, key: put.key }] }, ALL_WRITERS);
    for (const owner of ['', 'reader', 'readsAll2']) {
      await expectAllowed({ ...write, operations: [putOf(owner)] }, ALL_WRITERS);
    }
    for (const other of [{ key }, { value: key }, { family: FAMILY_DEFAULT, key: Buffer.from('z') }]) {
      await expectAllowed({ ...write, operations: [{ ...put, ...other }] }, ALL_WRITERS);
    }
    await expectAllowed({ ...write, clears: [range] }, ALL_WRITERS);
  });

  it('reaches the row of the users only for an administrator', async () => {
    const row = { family: FAMILY_REPLICATED_SYSTEM, key: CATALOG_KEY };
    const notes = { ...range, family: FAMILY_REPLICATED_SYSTEM };
    const write = { kind: 'write', conditions: [], operations: [] } as const;
    const after = { version: 0, key: undefined };
    const calls: Call[] = [
      { kind: 'get', family: row.family, keys: [row.key], bytesMax: 1, at: undefined },
      { kind: 'estimate', ...notes },
      { kind: 'history', parts: [{ ...notes, regionId: 1, term: 1, after }], upTo: 1, bytesMax: 1 },
      { kind: 'assemble', ...row, pieces: [], expiresAt: 0 },
      { kind: 'ingest', family: row.family, first: Buffer.from('a'), last: row.key, table: key },
      { ...write, operations: [{ type: 'del', ...row }] },
      { ...write, conditions: [{ ...row, value: key }] },
      { ...write, clears: [notes] },
    ];
    for (const call of calls) await expectAllowed(call, ADMINS);
    await expectAllowed({ kind: 'estimate', ...notes, start: Buffer.from('redis/') }, ALL_READERS);
  });

  it('is denied to every identity if the table does not list it', () => {
    expect(needOf(requestOf({ kind: 'new' } as unknown as Call), PEER_PERMISSIONS, BLANK_RECORD)).toBeDefined();
  });
});

it('hides the problems in a status without the role monitor, except that a replica waits to be added', async () => {
  const problems = [WAITS_TO_BE_ADDED, 'Cannot read the key b/1'];
  const regions = problems.map((problem, i) => regionStatus(i + 1, ['', ''], [], { problem }));
  const status = { clusterId: 'c-1', storeId: 1, host: '', freeBytes: 0, stores: [], regions };
  const { reply } = service;
  onTestFinished(() => void (service.reply = reply));
  service.reply = () => ({ ...answerOf(-1), result: { kind: 'status', status } });
  const problemsFor = async (name: Identity): Promise<string[]> => {
    const sent = ask(connections.get(name)!, requestOf({ kind: 'status' }));
    const { result } = await world.settled(sent);
    return result?.kind === 'status' ? result.status.regions.map(({ problem }) => problem) : [];
  };
  expect(await problemsFor('watcher')).toEqual(problems);
  expect(await problemsFor('writer')).toEqual([WAITS_TO_BE_ADDED, '']);
});

describe('an HTTP route', () => {
  const ANYBODY = [...EVERYBODY, 'anonymous', 'wrong'] as const;
  const OF_NODES = {
    ...{ '/health': ANYBODY, '/livez': ANYBODY, '/readyz': ANYBODY },
    ...{ '/': MONITORS, '/metrics': MONITORS, '/metrics/': MONITORS, '/debug/vars': MONITORS },
    ...{ '/debug/pprof/profile?seconds=0': PEERS, '/debug/pprof/other': PEERS, '/unknown': ADMINS },
  };
  const pages = [
    '/',
    '/page.js',
    '/page.css',
    ...['cluster', 'member-alarms', ...OVERVIEWS, ...MEASURES].map((name) => `/api/${name}`),
  ];
  const ROUTES = {
    store: { ...OF_NODES, '/tso': ADMINS, '/api/cluster': ADMINS },
    pd: {
      ...OF_NODES,
      '/tso': ALL_WRITERS,
      ...Object.fromEntries(pages.map((path) => [path, MONITORS])),
    },
  };

  /** Returns a function that lists the callers that pass the gate. */
  async function serve(node: 'store' | 'pd', catalog: Catalog, isUnknown = false) {
    const env = createNodeEnv();
    const authenticator = new Authenticator(env, { catalog, isUnknown }, new AuditLog(new KeptLog(), env.clock));
    // The throttle has tests of its own.
    authenticator.throttle.waitMs = () => 0;
    authenticator.awaitCatalog = () => Promise.resolve(!isUnknown);
    const files = { html: '', style: '', script: '' };
    const json = JSON.stringify({ regions: [[1, '', 'session:1']], operators: [], alarms: [], snapshotLines: [] });
    const other = (name: string): string => (MEASURES.some((one) => one === name) ? '{"starts":[]}' : '[]');
    const view = (name: string) => Promise.resolve(name === 'cluster' ? json : other(name));
    const site = new PdSite({ files, isLocalOnly: false, view });
    const gate = gateOf({ authenticator }, secret, node);
    const stats = () => ({ hot: { read_keys: [{ key: 'session:1', count: 9 }] } });
    const source = { stats, health: () => '', gate, ...(node === 'pd' && { site }) };
    const server = await startMetricsServer(source, { password: SECRET });
    onTestFinished(() => server.close());
    const texts: Record<string, string> = { secret: `any:${SECRET}`, wrong: 'root:guess' };
    return async (path: string, wanted = ''): Promise<string[]> => {
      const passed: string[] = [];
      for (const name of ANYBODY) {
        const basic = Buffer.from(texts[name] ?? `${name}:${passwordOf(name)}`).toString('base64');
        const headers = name === 'anonymous' ? {} : { authorization: `Basic ${basic}` };
        const response = await fetch(`${server.url}${path}`, { headers });
        const isShown = (await response.text()).includes(wanted);
        if (isShown && response.status !== 401 && response.status !== 403) passed.push(name);
      }
      return passed;
    };
  }

  it.each(['store', 'pd'] as const)('of %s admits exactly the identities that may use it', async (node) => {
    const passedBy = await serve(node, world.catalogs[0]!);
    for (const [path, expected] of Object.entries(ROUTES[node]) as [string, readonly string[]][]) {
      expect(await passedBy(path), path).toEqual(ANYBODY.filter((name) => expected.includes(name)));
    }
  });

  it('gives the page the bounds of regions only for a caller who may read all keys', async () => {
    expect(await (await serve('pd', EMPTY_CATALOG))('/api/cluster', 'session:1')).toEqual(PEERS);
    const passedBy = await serve('pd', world.catalogs[0]!);
    expect(await passedBy('/api/cluster', 'session:1')).toEqual(EVERYBODY.filter((name) => ADMINS.includes(name)));
    expect(await passedBy('/api/cluster', '(hidden)')).toEqual(
      EVERYBODY.filter((name) => MONITORS.includes(name) && !ADMINS.includes(name)),
    );
  });

  it('names a hot key only to a caller who may read all keys', async () => {
    expect(await (await serve('store', EMPTY_CATALOG))('/debug/vars', 'session:1')).toEqual(PEERS);
    const passedBy = await serve('store', world.catalogs[0]!);
    expect(await passedBy('/debug/vars', 'session:1')).toEqual(EVERYBODY.filter((name) => ADMINS.includes(name)));
  });

  it('needs the secret for all but the probes, while the node does not know the users', async () => {
    const passedBy = await serve('pd', EMPTY_CATALOG, true);
    for (const path of ['/metrics', '/debug/vars', '/tso']) expect(await passedBy(path)).toEqual(PEERS);
    for (const path of ['/health', '/livez', '/readyz']) expect(await passedBy(path)).toEqual(ANYBODY);
  });

  it('needs the secret only for the page and for profiles, while there are no users', async () => {
    const passedBy = await serve('pd', EMPTY_CATALOG);
    for (const path of ['/metrics', '/debug/vars', '/tso']) expect(await passedBy(path)).toEqual(ANYBODY);
    for (const path of ['/', '/api/cluster', '/debug/pprof/profile?seconds=0']) {
      expect(await passedBy(path)).toEqual(PEERS);
    }
  });
});
