/** `nokv redis`, redis-server and Kvrocks as child processes, on free ports of this machine. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { createInterface } from 'node:readline';
import { register } from 'tsx/esm/api';
import { PROGRAM } from './nokv.mjs';

const STDIO = ['ignore', 'pipe', 'inherit'];

/** Resolves with the first match of `pattern` in the output of a server. */
export async function untilReady(server, pattern) {
  await once(server, 'spawn');
  let match = null;
  for await (const line of createInterface({ input: server.stdout })) {
    match = pattern.exec(line);
    if (match !== null) break;
  }
  if (match === null) throw new Error(`${server.spawnargs.join(' ')} did not start`);
  server.stdout.resume();
  return match;
}

/**
 * Calls `use` with the flags that tell `nokv redis` where its data is, and with the cluster. If `regions` is undefined,
 * the data is in `workdir` and there is no cluster.
 */
export async function withBackend(workdir, regions, use) {
  if (regions === undefined) return use(['--workdir', workdir], undefined);
  register();
  const { withCluster } = await import('./cluster.ts');
  return withCluster({ regions: Number(regions) }, (cluster) =>
    use(['--cluster', cluster.addresses.join(',')], cluster),
  );
}

/** Starts `nokv redis`, and resolves with the process and its port once it is ready. */
export async function startNokv(...flags) {
  const args = [PROGRAM, 'redis', '--addr', '127.0.0.1:0', '--json', ...flags];
  const server = spawn(process.execPath, args, { stdio: STDIO });
  const [, port] = await untilReady(server, /"port":(\d+)/);
  return { server, port };
}

/** Like startNokv, but starts redis-server. REDIS_SERVER names the program, or it is found on PATH. */
export async function startRedis(directory, ...flags) {
  const port = await freePort();
  const args = ['--bind', '127.0.0.1', '--port', port, '--dir', directory, '--save', '', ...flags];
  const server = spawn(process.env['REDIS_SERVER'] ?? 'redis-server', args, { stdio: STDIO });
  await untilReady(server, /Ready to accept connections/);
  return { server, port };
}

/**
 * Starts Kvrocks, which KVROCKS names or which is on PATH. By default it writes its log before each reply, and does not
 * sync it.
 */
export async function startKvrocks(directory) {
  const port = await freePort();
  const args = ['--bind', '127.0.0.1', '--port', port, '--dir', directory, '--log-dir', 'stdout'];
  const server = spawn(process.env['KVROCKS'] ?? 'kvrocks', args, { stdio: STDIO });
  await untilReady(server, /Ready to accept connections/);
  return { server, port };
}

/** Stops a server, and returns its exit status. */
export async function stopServer(server) {
  const { exitCode, signalCode } = server;
  if (exitCode !== null || signalCode !== null) return `${exitCode ?? signalCode}, by itself`;
  const ended = once(server, 'exit');
  server.kill('SIGTERM');
  const [status] = await ended;
  return status;
}

export async function freePort() {
  const listener = createServer().listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const { port } = listener.address();
  await once(listener.close(), 'close');
  return String(port);
}
