/** The geospatial commands. Their keys are sorted sets (geohash.ts). */

import { word } from '../../arguments/arguments.js';
import { arg, integerBytes } from '../../arguments/data-arguments.js';
import type { KeyCommand } from '../../command.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { SYNTAX_ERROR } from '../../protocol/error-text.js';
import { NIL_ARRAY, type Reply } from '../../protocol/reply.js';
import { ELEMENT_STEPS, spend } from '../../time-slice.js';
import type { ScoredMember } from '../../types/zset/score-key.js';
import { compareScored, SortedSet } from '../../types/zset/sorted-set.js';
import { GROW, keyCommand, ONE_KEY, READ, TWO_KEYS } from '../command-specs.js';
import { zadd } from '../zset/add.js';
import { storeSet } from '../zset/results.js';
import { coveringRanges, distanceBetween, distanceWithin } from './area.js';
import { coordinatesArg, coordinatesReply, distanceReply, unitArg } from './geo-values.js';
import { decodePosition, encodePosition, geohashText } from './geohash.js';
import { Query, type QueryForm, sourceAt } from './query.js';

/** The minimum number of members that are read at once, or collected before the worst matches are dropped. */
const PORTION_MIN = 128;

interface Match extends ScoredMember {
  /** In the unit of the query. */
  readonly distance: number;
}

function geoadd(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  let first = 2;
  while (['NX', 'XX', 'CH'].includes(word(args[first]))) first++;
  const options = args.slice(2, first).map(word);
  const isContradictory = options.includes('NX') && options.includes('XX');
  if (isContradictory || (args.length - first) % 3 !== 0) throw SYNTAX_ERROR;
  const scored = args.slice(0, first);
  for (let at = first; at < args.length; at += 3) {
    scored.push(integerBytes(encodePosition(coordinatesArg(args, at))), arg(args, at + 2));
  }
  return zadd(keyspace, scored);
}

/** Returns the scores of the members that are named after the key. */
function scoresOf(keyspace: Keyspace, args: readonly Buffer[]): (number | undefined)[] {
  const set = SortedSet.open(keyspace, arg(args, 1));
  const members = args.slice(2);
  set.prefetchScores(() => members);
  return members.map((member) => set.score(member));
}

function geopos(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return scoresOf(keyspace, args).map((score) => (score === undefined ? NIL_ARRAY : coordinatesReply(score)));
}

function geohash(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return scoresOf(keyspace, args).map((score) => (score === undefined ? null : geohashText(decodePosition(score))));
}

function geodist(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  if (args.length > 5) throw SYNTAX_ERROR;
  const unitMeters = args.length === 5 ? unitArg(args, 4) : 1;
  const [from, to] = scoresOf(keyspace, args.slice(0, 4));
  if (from === undefined || to === undefined) return null;
  return distanceReply(distanceBetween(decodePosition(from), decodePosition(to)) / unitMeters);
}

/** The source, and the destination of the last STORE or STOREDIST. */
function radiusKeys(args: readonly Buffer[]): Buffer[] {
  const keys = [arg(args, 1)];
  for (let at = 5; at + 1 < args.length; at++) {
    if (['STORE', 'STOREDIST'].includes(word(args[at]))) keys[1] = arg(args, ++at);
  }
  return keys;
}

/** The form that may store, and the read-only one. */
function radiusCommands(name: string, arity: number, center: 'coordinates' | 'member'): KeyCommand[] {
  const read = search({ center, mayStore: false });
  const store = search({ center, mayStore: true });
  return [
    { ...keyCommand(name, arity, [...GROW, 'movablekeys'], ONE_KEY, store), findKeys: radiusKeys },
    keyCommand(`${name}_ro`, arity, READ, ONE_KEY, read),
  ];
}

const geosearch = search({ center: 'option', mayStore: false });
const geosearchstore = search({ center: 'option', mayStore: true });

export const GEO_COMMANDS: readonly KeyCommand[] = [
  keyCommand('geoadd', -5, GROW, ONE_KEY, geoadd),
  keyCommand('geopos', -2, READ, ONE_KEY, geopos),
  keyCommand('geohash', -2, READ, ONE_KEY, geohash),
  keyCommand('geodist', -4, READ, ONE_KEY, geodist),
  keyCommand('geosearch', -7, READ, ONE_KEY, geosearch),
  keyCommand('geosearchstore', -8, GROW, TWO_KEYS, geosearchstore),
  ...radiusCommands('georadius', -6, 'coordinates'),
  ...radiusCommands('georadiusbymember', -5, 'member'),
];

/** Finds the members in a circle or a box. It reads only the cells around the center. */
function search(form: QueryForm): KeyCommand['run'] {
  const event = form.center === 'option' ? 'geosearchstore' : 'georadiusstore';
  return (keyspace, args) => {
    const set = SortedSet.open(keyspace, arg(args, sourceAt(form)));
    const query = new Query(args, form, set);
    const matches = findMatches(set, query);
    if (query.destination === undefined) return matches.map((match) => matchReply(match, query));
    const entries: ScoredMember[] = query.storesDistance
      ? matches.map(({ member, distance }) => ({ member, score: distance }))
      : matches;
    return storeSet(keyspace, query.destination, entries.sort(compareScored), entries.length, event);
  };
}

function findMatches(set: SortedSet, query: Query): Match[] {
  const { center, shape, count, isAny } = query;
  if (center === undefined || shape === undefined) return [];
  let matches: Match[] = [];
  for (const [min, max] of coveringRanges(center, shape)) {
    for (const { member, score } of inScores(set, min, max, isAny ? PORTION_MIN : Infinity)) {
      spend(ELEMENT_STEPS);
      const meters = distanceWithin(center, shape, decodePosition(score));
      if (meters === undefined) continue;
      matches.push({ member, score, distance: meters / query.unitMeters });
      if (isAny && matches.length === count) return bestOf(matches, query);
      if (matches.length > 2 * count + PORTION_MIN) matches = bestOf(matches, query);
    }
  }
  return bestOf(matches, query);
}

/** Portions grow, so that a search that ends early fetches little from a cluster. */
function* inScores(set: SortedSet, min: number, max: number, firstPortion: number): Generator<ScoredMember> {
  const end = set.countBelowScore(max, false);
  let from = set.countBelowScore(min, false);
  for (let portion = firstPortion; from < end; from += portion, portion *= 4) {
    yield* set.entries(from, Math.min(end, from + portion));
  }
}

function bestOf(matches: Match[], { order, count }: Query): Match[] {
  const sign = order === 'DESC' ? -1 : 1;
  if (order !== undefined) matches.sort((a, b) => sign * (a.distance - b.distance));
  return matches.slice(0, count);
}

function matchReply({ member, score, distance }: Match, { details }: Query): Reply {
  if (details.size === 0) return member;
  const reply: Reply[] = [member];
  if (details.has('WITHDIST')) reply.push(distanceReply(distance));
  if (details.has('WITHHASH')) reply.push(Math.trunc(score));
  if (details.has('WITHCOORD')) reply.push(coordinatesReply(score));
  return reply;
}
