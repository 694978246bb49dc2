/**
 * Commands about the server as a whole: saving, the time, the slow log, and commands that Redis tooling and tests
 * expect.
 */

import { backoffMs } from '../../base/time/backoff.js';
import { Poller } from '../../base/time/poll.js';
import { helpSubcommand, integer, type Subcommands, subcommand, word } from '../arguments/arguments.js';
import type { Client, SessionCommand } from '../client.js';
import type { CommandFlag } from '../command.js';
import type { ReplicaCounts } from '../group/cluster-link.js';
import { hostAndPort } from '../group/sentinel.js';
import { shown, SYNTAX_ERROR } from '../protocol/error-text.js';
import { OK, RedisError, type Reply, ReplyMap, SimpleString, VerbatimText } from '../protocol/reply.js';
import { timeReply } from '../protocol/time-replies.js';
import { REDIS_VERSION } from './connection.js';
import { reportedMaster } from './sentinel.js';
import { containerCommand, scriptableCommand, sessionCommand } from './session-command.js';

type Handler = (client: Client, args: readonly Buffer[]) => Reply | Promise<Reply>;

const SLEEP_SECONDS_MAX = 60;
const SLOWLOG_SHOWN = 10;

const PAUSE_MS_FIRST = 2;
const PAUSE_MS_MAX = 250;

function time({ server }: Client): Reply {
  const nowMs = server.clock.nowMs();
  return timeReply(nowMs, server.microseconds.next(nowMs));
}

async function save({ server }: Client): Promise<Reply> {
  await server.save();
  return OK;
}

/** Implements a background save by syncing before the reply, so nothing is left to do in the background. */
function backgroundSave(text: string): Handler {
  return async ({ server }, args) => {
    if (args.length > 2 || (args.length === 2 && word(args[1]) !== 'SCHEDULE')) return SYNTAX_ERROR;
    await server.save();
    return new SimpleString(text);
  };
}

function shutdown(client: Client, args: readonly Buffer[]): Reply {
  const words = args.slice(1).map(word);
  const known = ['SAVE', 'NOSAVE', 'NOW', 'FORCE', 'ABORT'];
  if (!words.every((one) => known.includes(one))) return SYNTAX_ERROR;
  if (words.includes('SAVE') && words.includes('NOSAVE')) return SYNTAX_ERROR;
  if (words.includes('ABORT')) {
    return words.length > 1 ? SYNTAX_ERROR : new RedisError('ERR No shutdown in progress.');
  }
  client.server.shutdown();
  // As in Redis, SHUTDOWN sends no reply and just closes the connection.
  client.replyMode = 'off';
  client.closeAfterReplies();
  return OK;
}

function role(client: Client): Reply {
  const master = reportedMaster(client);
  if (master === undefined) return ['master', 0, []];
  const [host, port] = hostAndPort(master);
  return ['slave', host, Number(port), 'connected', 0];
}

function wait(client: Client, args: readonly Buffer[]): Reply | Promise<Reply> {
  const wanted = integer(args[1]);
  const timeoutMs = integer(args[2], new RedisError('ERR timeout is not an integer or out of range'));
  if (timeoutMs < 0) return new RedisError('ERR timeout is negative');
  return waitForReplicas(client, wanted, timeoutMs);
}

const DEBUG: Subcommands<Handler> = {
  SLEEP: [
    3,
    async ({ server }, args) => {
      const seconds = Number((args[2] as Buffer).toString('latin1', 0, 32));
      if (!(seconds >= 0 && seconds <= SLEEP_SECONDS_MAX)) {
        return new RedisError(`ERR DEBUG SLEEP takes up to ${SLEEP_SECONDS_MAX} seconds`);
      }
      // Only this client sleeps.
      await server.clock.sleep(1000 * seconds);
      return OK;
    },
  ],
  'SET-ACTIVE-EXPIRE': [
    3,
    ({ server }, args) => {
      server.config.isExpiryActive = integer(args[2]) !== 0;
      return OK;
    },
  ],
  RELOAD: [-2, save],
  LOADAOF: [2, save],
  JMAP: [2, () => new RedisError('ERR DEBUG JMAP is not supported by nokv: see /debug/pprof/heap')],
  HELP: helpSubcommand('DEBUG', [
    'RELOAD -- Make everything durable.',
    'SET-ACTIVE-EXPIRE <0|1> -- Remove expired keys in the background or not.',
    'SLEEP <seconds> -- Answer later; other clients are served meanwhile.',
  ]),
};

const SLOWLOG: Subcommands<Handler> = {
  GET: [
    -2,
    ({ server }, args) => {
      if (args.length > 3) return SYNTAX_ERROR;
      const error = new RedisError('ERR count should be greater than or equal to -1');
      const count = args.length === 3 ? integer(args[2], error) : SLOWLOG_SHOWN;
      if (count < -1) return error;
      return server.slowlog.newest(count === -1 ? server.slowlog.length : count);
    },
  ],
  LEN: [2, ({ server }) => server.slowlog.length],
  RESET: [
    2,
    ({ server }) => {
      server.slowlog.reset();
      return OK;
    },
  ],
  HELP: helpSubcommand('SLOWLOG', [
    'GET [<count>] -- Return top <count> entries from the slowlog (default: 10, -1 mean all).',
    'LEN -- Return the length of the slowlog.',
    'RESET -- Reset the slowlog.',
  ]),
};

/** Returns the latency histograms of the named commands, or of all commands, omitting those that were never called. */
function histograms({ server: { table } }: Client, args: readonly Buffer[]): Reply {
  const asked = args.slice(2).map((name) => table.find(name));
  const entries = args.length === 2 ? table.entries : new Set(asked);
  return new ReplyMap(
    [...entries]
      .filter((entry) => entry !== undefined && entry.latency.count > 0)
      .map((entry) => {
        const { name, latency } = entry as (typeof table.entries)[number];
        const histogram = new ReplyMap(latency.cumulative());
        return [
          name,
          new ReplyMap([
            ['calls', latency.count],
            ['histogram_usec', histogram],
          ]),
        ];
      }),
  );
}

const LATENCY: Subcommands<Handler> = {
  LATEST: [2, () => []],
  HISTORY: [3, () => []],
  HISTOGRAM: [-2, histograms],
  GRAPH: [
    3,
    (_client, args) => {
      const event = shown(args[2], 64);
      return new RedisError(`ERR No samples available for event '${event}'`);
    },
  ],
  RESET: [-2, () => 0],
  DOCTOR: [2, () => new VerbatimText('Nothing is measured here: see SLOWLOG GET and INFO commandstats.')],
  HELP: helpSubcommand('LATENCY', [
    'HISTOGRAM [<command> ...] -- Return how long calls of commands took, cumulated by powers of two.',
    'LATEST -- Return nothing: no events are recorded; see SLOWLOG.',
  ]),
};

const ADMIN: readonly CommandFlag[] = ['admin', 'noscript'];

export const SERVER_COMMANDS: readonly SessionCommand[] = [
  scriptableCommand(
    'lolwut',
    -1,
    ['readonly', 'fast'],
    ({ server: { facts } }) => new VerbatimText(`NoKV ver. ${facts.nokvVersion}\nRedis ver. ${REDIS_VERSION}\n`),
  ),
  sessionCommand('time', 1, ['loading', 'stale', 'fast'], time),
  sessionCommand('save', 1, [...ADMIN, 'no_multi'], save),
  sessionCommand('bgsave', -1, ADMIN, backgroundSave('Background saving started')),
  sessionCommand('bgrewriteaof', 1, ADMIN, backgroundSave('Background append only file rewriting started')),
  scriptableCommand('lastsave', 1, ['loading', 'stale', 'fast'], (client) =>
    Math.floor(client.server.lastSaveMs / 1000),
  ),
  sessionCommand('shutdown', -1, [...ADMIN, 'loading', 'stale', 'no_multi', 'allow_busy'], shutdown),
  sessionCommand('wait', 3, [], wait),
  sessionCommand('role', 1, ['noscript', 'loading', 'stale', 'fast'], role),
  sessionCommand('debug', -2, [...ADMIN, 'loading', 'stale'], (client, args) =>
    subcommand('debug', DEBUG, args)(client, args),
  ),
  containerCommand('slowlog', [...ADMIN, 'loading', 'stale'], SLOWLOG),
  containerCommand('latency', [...ADMIN, 'loading', 'stale'], LATENCY),
  sessionCommand('module', -2, ADMIN, (_client, args) =>
    word(args[1]) === 'LIST' && args.length === 2
      ? []
      : new RedisError('ERR MODULE is not supported by nokv: there are no modules'),
  ),
];

/**
 * The wait of WAIT. A write on a cluster is acknowledged only when a majority has synced it, so most waits end at once.
 * To report more replicas than that, the gateway notes the commit index of each leader, and polls the statuses of all
 * nodes until enough followers have reached it (backend/relay/gateway-link.ts).
 *
 * Returns the number of replicas that have synced the client's earlier writes, as soon as it reaches `wanted` or cannot
 * grow, and at the latest after `timeoutMs`, where 0 means no limit. Within EXEC it does not wait. On a workdir it
 * is 0.
 */
function waitForReplicas(client: Client, wanted: number, timeoutMs: number): number | Promise<number> {
  const counts = client.server.group?.replicas;
  if (counts === undefined) return 0;
  const isBlocking = client.lastCommand !== 'exec';
  const finish = (known: number): number | Promise<number> =>
    known >= wanted || !isBlocking ? known : poll(client, counts, wanted, timeoutMs);
  const guaranteed = counts.guaranteed();
  return guaranteed instanceof Promise ? guaranteed.then(finish) : finish(guaranteed);
}

async function poll(client: Client, counts: ReplicaCounts, wanted: number, timeoutMs: number): Promise<number> {
  const { backend, clock } = client.server;
  const poller = new Poller(clock, {
    timeoutMs: timeoutMs === 0 ? Infinity : timeoutMs,
    delayMs: (polls, leftMs) => Math.min(backoffMs(polls, PAUSE_MS_FIRST, PAUSE_MS_MAX), leftMs),
  });
  // The closures of one client run in order, so this one ends after the writes that the client has pipelined.
  await backend.update([], () => undefined, client);
  const count = counts.track();
  for (; ; await poller.sleep()) {
    const { replicas, replicasMax } = await count();
    const isOver = poller.isOver || client.isEnding || client.isFinishing;
    if (isOver || replicas >= Math.min(wanted, replicasMax)) return replicas;
  }
}
