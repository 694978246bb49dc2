/** A Redis gateway on a simulated machine, and connections to it from the same machine. */

import { assert } from '../../../base/assert.js';
import type { Env } from '../../../base/env.js';
import { SCRIPT_TOOLS } from '../../../env/script-tools.js';
import type { ReachedCluster } from '../../../library/client/reach-cluster.js';
import { ClusterBackend } from '../../../redis/backend/cluster/cluster-backend.js';
import { GatewayLink } from '../../../redis/backend/relay/gateway-link.js';
import { CommandWorker } from '../../../redis/backend/worker/command-worker.js';
import type { Workers } from '../../../redis/backend/worker/worker-call.js';
import type { ServerFacts } from '../../../redis/client.js';
import { DATA_COMMANDS } from '../../../redis/commands/data-commands.js';
import { GatewayConfig, type GatewayConfigInput } from '../../../redis/config/config.js';
import { Gateway } from '../../../redis/gateway.js';
import { RedisError } from '../../../redis/protocol/reply.js';
import { type Call, RedisConnection, type RedisServer, type RespReply } from '../../redis-import/redis-connection.js';
import type { Outcome } from '../counts.js';
import { Violation } from '../violation.js';

const ADDRESS = { host: '127.0.0.1', port: 6379 };
const SERVER: RedisServer = {
  ...ADDRESS,
  name: 'the gateway',
  hasTls: false,
  tls: undefined,
  user: undefined,
  password: undefined,
  db: undefined,
};

const FACTS: ServerFacts = {
  nokvVersion: 'simulated',
  pid: 1,
  port: ADDRESS.port,
  workdir: '',
  os: 'simulated',
  nodeVersion: 'simulated',
  process: () => ({ rss: 0, heapUsed: 0, heapTotal: 0, userSeconds: 0, systemSeconds: 0 }),
  store: () => new Map(),
};

/** Returns one worker that runs in the gateway's own thread. */
export function inlineWorkers(env: Env, cluster: ReachedCluster, usedMemoryShare = (): number => 0): Workers {
  const worker = new CommandWorker(env, cluster, SCRIPT_TOOLS, usedMemoryShare);
  let last: Promise<unknown> = Promise.resolve();
  return {
    run(input) {
      const running = last.then(() => worker.run(input));
      last = running.catch(() => undefined);
      return running;
    },
  };
}

export interface ServedRedis {
  /**
   * True if the gateway's last poll of the shared state has failed. Until one succeeds, it shares no script and no
   * cursor.
   */
  hasFailedPoll(): boolean;
  /** Closes the gateway, together with its connections to the cluster. */
  close(): Promise<void>;
}

/** Starts a gateway. With `sharesState`, it shares scripts, cursors and settings with the others. */
export async function serveRedis(
  env: Env,
  cluster: ReachedCluster,
  sharesState = false,
  workers?: Workers,
  config: GatewayConfigInput = {},
): Promise<ServedRedis> {
  assert(env.net !== undefined, 'simulated gateway: the machine has a network');
  const backend = new ClusterBackend(env, cluster, workers && { workers });
  const gateway = new Gateway({
    ...env,
    backend,
    group: sharesState
      ? { link: new GatewayLink(env, cluster), cursors: backend.cursors, listener: () => undefined }
      : undefined,
    commands: DATA_COMMANDS,
    scriptTools: SCRIPT_TOOLS,
    // The simulated network shows local clients with the address of their machine.
    config: new GatewayConfig({ ...config, isProtected: false }),
    facts: FACTS,
    onShutdown: () => undefined,
  });
  await env.net.listen(ADDRESS, undefined, (connection) => gateway.accept(connection));
  gateway.start();
  return {
    hasFailedPoll: () => gateway.group?.state.hasFailed === true,
    async close() {
      await gateway.close(0);
      await backend.close();
      await cluster.calls.close();
      cluster.nodes.close();
    },
  };
}

export async function connectToRedis(env: Env): Promise<RedisConnection> {
  const connection = new RedisConnection(env, SERVER.name, new AbortController().signal);
  await connection.open(SERVER);
  return connection;
}

/** Returns the outcome that the reply to a command states. @throws Violation for an error that no fault explains */
export function outcomeOfReply(call: Call, reply: RespReply): Outcome {
  if (!(reply instanceof RedisError)) return 'done';
  if (/^UNKNOWN |^MISCONF .*may be stored/.test(reply.text)) return 'unknown';
  if (/^(CLUSTERDOWN|TRYAGAIN|BUSY|MISCONF) /.test(reply.text)) return 'none';
  throw new Violation('typed-errors', `the gateway answers ${String(call[0])} with ${reply.text}`);
}
