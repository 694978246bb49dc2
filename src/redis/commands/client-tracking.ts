/** CLIENT TRACKING, CACHING and TRACKINGINFO. */

import { KEY_BYTES_MAX } from '../../base/limits.js';
import { integer, word } from '../arguments/arguments.js';
import { watchName } from '../backend.js';
import type { Client } from '../client.js';
import { shown, SYNTAX_ERROR } from '../protocol/error-text.js';
import { OK, RedisError, type Reply, ReplyMap, ReplySet } from '../protocol/reply.js';
import { Tracker, type TrackingMode } from '../tracking/tracker.js';

const PREFIXES_MAX = 1024;
const MODES = ['bcast', 'optin', 'optout'] as const;
const TOO_MANY_PREFIXES = new RedisError(
  `ERR a client may track ${PREFIXES_MAX} prefixes of up to ${KEY_BYTES_MAX} bytes`,
);

interface Options {
  readonly flags: Set<string>;
  readonly prefixes: string[];
  redirect: number;
}

export function tracking(client: Client, args: readonly Buffer[]): Reply {
  const options = optionsOf(client, args);
  if (word(args[2]) === 'OFF') {
    client.server.tracking.stop(client);
    return OK;
  }
  if (word(args[2]) !== 'ON') throw SYNTAX_ERROR;
  const mode = modeOf(options, client.tracker?.mode);
  const tracker = client.tracker ?? new Tracker(client);
  if (mode === 'bcast') tracker.prefixes = withPrefixes(tracker.prefixes, options.prefixes);
  tracker.mode = mode;
  tracker.isNoLoop = options.flags.has('noloop');
  tracker.redirect = options.redirect;
  tracker.isRedirectBroken = false;
  tracker.hasCaching = false;
  client.server.tracking.start(tracker);
  return OK;
}

function optionsOf({ server }: Client, args: readonly Buffer[]): Options {
  const options: Options = { flags: new Set(), prefixes: [], redirect: 0 };
  for (let at = 3; at < args.length; at++) {
    const option = word(args[at]).toLowerCase();
    if ([...MODES, 'noloop'].includes(option)) {
      options.flags.add(option);
      continue;
    }
    const value = args[++at];
    if (value === undefined) throw SYNTAX_ERROR;
    if (option === 'prefix') {
      if (value.length > KEY_BYTES_MAX) throw TOO_MANY_PREFIXES;
      options.prefixes.push(watchName(value));
    } else if (option === 'redirect') {
      refuseIf(options.redirect !== 0, 'A client can only redirect to a single other client');
      options.redirect = integer(value);
      refuseIf(!server.clients.has(options.redirect), 'The client ID you want redirect to does not exist');
    } else {
      throw SYNTAX_ERROR;
    }
  }
  return options;
}

function modeOf({ flags, prefixes }: Options, before: TrackingMode | undefined): TrackingMode {
  const asked: TrackingMode[] = MODES.filter((one) => flags.has(one));
  const [mode = 'default'] = asked;
  const isBroadcast = mode === 'bcast';
  const switched = before === undefined || before === mode ? [] : [before, mode];
  const remedy = 'before disabling tracking for this client, and then re-enabling it with a different mode.';
  refuseIf(!isBroadcast && prefixes.length > 0, 'PREFIX option requires BCAST mode to be enabled');
  refuseIf(switched.includes('bcast'), `You can't switch BCAST mode on/off ${remedy}`);
  refuseIf(isBroadcast && asked.length > 1, 'OPTIN and OPTOUT are not compatible with BCAST');
  refuseIf(asked.length > 1, "You can't specify both OPTIN mode and OPTOUT mode");
  refuseIf(switched.includes('optin') && switched.includes('optout'), `You can't switch OPTIN/OPTOUT mode ${remedy}`);
  return mode;
}

function withPrefixes(existing: readonly string[], added: readonly string[]): string[] {
  if (added.length === 0) return [''];
  if (existing.length + added.length > PREFIXES_MAX) throw TOO_MANY_PREFIXES;
  const all = [...existing, ...added].sort();
  // If any two overlap, then two neighbors do.
  const at = all.findIndex((prefix, i) => all[i + 1]?.startsWith(prefix));
  if (at < 0) return all;
  const given = [...added, ...existing];
  const pair = all.slice(at, at + 2).sort((a, b) => given.indexOf(a) - given.indexOf(b));
  const kind = pair.some((prefix) => existing.includes(prefix)) ? 'an existing' : 'another provided';
  const [first, second] = pair.map((prefix) => shown(Buffer.from(prefix, 'latin1'), 128));
  throw new RedisError(
    `ERR Prefix '${first}' overlaps with ${kind} prefix '${second}'. Prefixes for a single client must not overlap.`,
  );
}

export function caching({ tracker }: Client, args: readonly Buffer[]): Reply {
  if (tracker === undefined) {
    throw new RedisError(
      'ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled',
    );
  }
  const answer = word(args[2]);
  if (answer !== 'YES' && answer !== 'NO') throw SYNTAX_ERROR;
  const mode = answer === 'YES' ? 'optin' : 'optout';
  refuseIf(
    tracker.mode !== mode,
    `CLIENT CACHING ${answer} is only valid when tracking is enabled in ${mode.toUpperCase()} mode.`,
  );
  tracker.hasCaching = true;
  return OK;
}

export function trackingInfo({ tracker }: Client): Reply {
  return new ReplyMap([
    ['flags', new ReplySet(tracker === undefined ? ['off'] : flagsOf(tracker))],
    ['redirect', tracker?.redirect ?? -1],
    ['prefixes', tracker?.prefixes.map((prefix) => Buffer.from(prefix, 'latin1')) ?? []],
  ]);
}

function flagsOf({ mode, hasCaching, isNoLoop, isRedirectBroken }: Tracker): string[] {
  const flags = mode === 'default' ? ['on'] : ['on', mode];
  if (hasCaching) flags.push(mode === 'optin' ? 'caching-yes' : 'caching-no');
  if (isNoLoop) flags.push('noloop');
  if (isRedirectBroken) flags.push('broken_redirect');
  return flags;
}

/** In a transaction, CLIENT runs after the data commands, which is too late to track their reads. */
export function refuseLateTracking(_client: Client, args: readonly Buffer[]): RedisError | undefined {
  const call = `${word(args[1])} ${word(args[2])}`;
  if (call !== 'TRACKING ON' && call !== 'CACHING YES') return undefined;
  return new RedisError(`ERR CLIENT ${call} must come before MULTI`);
}

function refuseIf(isRefused: boolean, message: string): void {
  if (isRefused) throw new RedisError(`ERR ${message}`);
}
