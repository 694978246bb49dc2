/** Starts each kind of process with marker secrets, and searches its output, its routes and its files for them. */

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { freePorts, reserveClusterPorts } from '../../support/ports.js';
import { shellHome } from '../support/in-shell.js';
import { NokvProcess, untilFileEnds } from '../support/nokv-process.js';
import { ROOT, runNode } from '../support/spawn.js';

const MARKER = 'Zq7marker';
const SECRET = `${MARKER}-secret`;
const PASSWORD = `${MARKER}-password`;
const PROFILE = '/debug/pprof/profile?seconds=0.01';

const { home, run } = shellHome();
reserveClusterPorts();

const shared = { ...untilFileEnds(), cwd: home };
const servers: NokvProcess[] = [];

/** Starts a server, and resolves when it has printed its first line. */
async function start(line: string, env: Record<string, string> = {}): Promise<void> {
  const server = new NokvProcess(line.split(' '), { DEBUG: '*', ...env }, shared);
  servers.push(server);
  await server.line();
}

async function statusOf(port: number, path: string, password?: string): Promise<number> {
  const headers = password === undefined ? {} : { authorization: `Basic ${btoa(`:${password}`)}` };
  const response = await fetch(`http://127.0.0.1:${port}${path}`, { headers });
  await response.arrayBuffer();
  return response.status;
}

/** Sends inline commands, and returns all replies. */
async function redis(port: number, ...commands: string[]): Promise<string> {
  const socket = connect(port, '127.0.0.1').setEncoding('latin1');
  socket.write([...commands, 'QUIT', ''].join('\r\n'));
  return (await socket.toArray()).join('');
}

function filesWithMarker(directory: string): string[] {
  return readdirSync(join(home, directory), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .filter((path) => readFileSync(path).includes(MARKER));
}

beforeAll(() => writeFileSync(join(home, 'secret'), `\uFEFF${SECRET}\r\n`));

describe('servers', () => {
  const http = { pd: 0, store: 0, gateway: 0, embedded: 0 };
  let [store, embedded] = ['', 0];

  beforeAll(async () => {
    const [pd, storePort, storeRedis, ...rest] = await freePorts(8);
    [http.pd, http.store, http.gateway, http.embedded, embedded] = rest as [0, 0, 0, 0, 0];
    const at = (port: number | undefined): string => `127.0.0.1:${port}`;
    store = at(storePort);
    await start(`pd --init -w data/pd --addr ${at(pd)} --metrics-addr ${at(http.pd)}`, {
      NOKV_SECRET_FILE: 'secret',
    });
    await start(
      `serve --init -w data/store --store-id 1 --addr ${store} --pd ${at(pd)} --metrics-addr ${at(http.store)} ` +
        `--secret ${SECRET} --redis-addr ${at(storeRedis)} --requirepass=${PASSWORD}`,
    );
    await start(`redis --cluster ${store} --addr ${at(0)} --metrics-addr ${at(http.gateway)} --secret=${SECRET}`, {
      NOKV_REDIS_PASSWORD: PASSWORD,
    });
    await start(
      `redis -w data/redis --addr ${at(embedded)} --metrics-addr ${at(http.embedded)} --requirepass ${PASSWORD}`,
    );
  });

  it.each(['pd', 'store', 'gateway'] as const)('%s gives profiles only for the secret', async (name) => {
    expect(await statusOf(http[name], '/debug/pprof/heap')).toBe(401);
    expect(await statusOf(http[name], PROFILE, PASSWORD)).toBe(401);
    expect(await statusOf(http[name], PROFILE, SECRET)).toBe(200);
  });

  it('show no secret on any other route', async () => {
    for (const port of Object.values(http)) {
      for (const path of ['/', '/debug/vars', '/metrics', '/health', '/tso', '/api/cluster']) {
        const response = await fetch(`http://127.0.0.1:${port}${path}`);
        expect(await response.text(), path).not.toContain(MARKER);
      }
      expect((await run(`nokv stats --expvar 127.0.0.1:${port}`)).status).toBe(0);
    }
  });

  it('accept a secret from a pipe, which overrides the variable', async () => {
    const line = `cat secret | NOKV_SECRET=wrong nokv regions --cluster ${store} --secret-file /dev/stdin`;
    expect((await run(line)).stdout).toContain('1');
    expect((await run(`nokv get a --cluster ${store}`)).stderr).toContain('asks for a secret');
    const flag = await run(`NOKV_SECRET_FILE=absent nokv put a 1 --cluster ${store} --secret ${SECRET}`);
    expect(flag.status).toBe(0);
  });

  it('show no password in the replies of Redis commands', async () => {
    const login = `AUTH ${PASSWORD}`;
    let seen = '';
    const monitor = connect(embedded, '127.0.0.1').on('data', (data) => (seen += String(data)));
    monitor.write(`${login}\r\nMONITOR\r\n`);
    await expect.poll(() => seen).toContain('+OK\r\n+OK');
    await redis(
      embedded,
      login,
      'CONFIG SET slowlog-log-slower-than 0',
      `AUTH default ${PASSWORD}`,
      `HELLO 2 AUTH default ${PASSWORD}`,
      `CONFIG SET requirepass ${PASSWORD}`,
      // The call fails, because a stored user would close the profiles that a later test takes.
      `ACL SETUSER default >${PASSWORD} no-such-rule`,
      `MIGRATE localhost 1 key 0 1 AUTH ${PASSWORD}`,
      ...['MULTI', login, `CONFIG SET requirepass ${PASSWORD}`, 'EXEC'],
      'ECHO last',
    );
    await expect.poll(() => seen).toContain('last');
    monitor.destroy();
    const asked = ['SLOWLOG GET 100', 'INFO everything', 'CLIENT LIST', 'CONFIG GET *'];
    const replies = await redis(embedded, login, ...asked);
    expect(replies).toContain('(redacted)');
    expect(seen + replies).not.toContain(MARKER);
  });

  it('are a source for an import whose URL has a password', async () => {
    const from = (password: string): string => `redis://:${password}@127.0.0.1:${embedded}`;
    const done = await run(`nokv redis import ${from(PASSWORD)} -w data/copy --scan`);
    const refused = await run(`nokv redis import ${from(SECRET)} -w data/copy --json`);
    expect([done.status, refused.stdout]).toEqual([0, expect.stringContaining('WRONGPASS')]);
    expect(JSON.stringify([done, refused])).not.toContain(MARKER);
  });

  it('without a cluster give profiles for the current Redis password', async () => {
    expect(await statusOf(http.embedded, PROFILE)).toBe(401);
    expect(await statusOf(http.embedded, PROFILE, PASSWORD)).toBe(200);
    await redis(embedded, `AUTH ${PASSWORD}`, `CONFIG SET requirepass ${MARKER}-new`);
    expect(await statusOf(http.embedded, PROFILE, PASSWORD)).toBe(401);
    expect(await statusOf(http.embedded, PROFILE, `${MARKER}-new`)).toBe(200);
  });

  it('write no secret into files or logs', async () => {
    // The LOCK files name the commands while the processes run.
    expect(readFileSync(join(home, 'data/store/LOCK'), 'utf8')).toContain('serve');
    expect(filesWithMarker('data')).toEqual([]);
    for (const server of servers.toReversed()) await server.end('SIGTERM');
    const printed = servers.map(({ stdout, stderr }) => stdout + stderr).join('');
    expect(printed).toContain('(hidden)');
    expect(printed).not.toContain(MARKER);
  });
});

it('a program that has connected to a cluster gives profiles only for its secret', () => {
  const program = `
    const { startMetricsServer } = await import('${ROOT}/dist/index.js');
    const { connect } = await import('${ROOT}/dist/client/index.js');
    const { url, port } = await startMetricsServer({ stats: () => ({}) });
    await connect('127.0.0.1:' + port, { secret: 'its secret', timeoutMs: 100 }).catch(() => {});
    console.log(String((await fetch(url + '${PROFILE}')).status));
    process.exit();`;
  expect(runNode(['--input-type=module', '-e', program]).stdout).toBe('401\n');
});

it('a local cluster passes no secret to its nodes', async () => {
  const variables = `NOKV_SECRET=${SECRET} NOKV_REDIS_PASSWORD=${PASSWORD}`;
  try {
    const up = await run(`${variables} nokv cluster up --nodes 1 --detach --home local`);
    expect([up.status, up.stderr]).toEqual([0, expect.stringContaining('has no secret')]);
    expect(JSON.stringify(up)).not.toContain(MARKER);
    expect(filesWithMarker('local')).toEqual([]);
  } finally {
    await run('nokv cluster down --yes --home local');
  }
});

it.each([
  `nokv stats --secret=${SECRET} --json`,
  `nokv serve --store-id 1 --secrt=${SECRET}`,
  `nokv completion --secret ${SECRET} --json`,
  `nokv --secret=${SECRET} serve --json`,
  `nokv redis imprt redis://:${PASSWORD}@localhost --json`,
  `nokv help redis-import redis://:${PASSWORD}@localhost`,
  `nokv import redis://user:${PASSWORD}@localhost -w unused --json`,
  `nokv redis import :${PASSWORD}@localhost:6379 -w unused --json`,
  `nokv stats --expvar http://user:${PASSWORD}@localhost:bad --json`,
  `NOKV_SECRET=${SECRET} nokv migrate run -w unused --json`,
  'nokv config validate --config secret',
  'nokv import secret -w unused',
  'nokv put a 1 -w unused --options secret',
])('the error of "%s" shows no secret', async (line) => {
  const { status, stdout, stderr } = await run(line);
  expect(status).not.toBe(0);
  expect(stdout + stderr).toContain('NOKV_');
  expect(stdout + stderr).not.toContain(MARKER);
});

it('help shows no secret from a variable', async () => {
  const { stdout } = await run(`export NOKV_SECRET=${SECRET}; nokv pd --help; nokv pd --help --json`);
  expect(stdout).toContain('--secret-file');
  expect(stdout).not.toContain(MARKER);
});

it('control characters from a file or an argument are printed as escapes', async () => {
  await run('nokv config init');
  const file = join(home, 'raft_config.json');
  const topology = JSON.parse(readFileSync(file, 'utf8')) as { stores: object[] };
  topology.stores[0] = { ...topology.stores[0], work_dir: 'a\x1b[2J\x9b\u202e\nb' };
  writeFileSync(file, JSON.stringify(topology));
  const { stdout, stderr } = await run(
    'nokv config stores; nokv config stores --json; nokv config explain --store 1; nokv "\x1b[2J"',
  );
  expect(stdout).toContain('a\\x1b[2J\\x9b\\u202e\\x0ab');
  expect(stdout).toContain('a\\u001b[2J\\u009b\\u202e\\nb');
  expect(stdout + stderr).not.toMatch(/(?!\n)[\p{Cc}\u202e]/u);
});
