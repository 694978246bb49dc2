/** Finds the members in a circle or a box. It reads only the cells around the center. */
import type { KeyCommand } from '../../command.js';
import type { Reply } from '../../protocol/reply.js';
import type { ScoredMember } from '../../types/zset/score-key.js';
import { compareScored, SortedSet } from '../../types/zset/sorted-set.js';
import { ELEMENT_STEPS, spend } from '../../time-slice.js';
import { arg } from '../data-arguments.js';
import { storeSet } from '../zset/results.js';
import { coveringRanges, distanceWithin } from './area.js';
import { coordinatesReply, distanceReply } from './geo-values.js';
import { decodePosition } from './geohash.js';
import { Query, type QueryForm, sourceAt } from './query.js';

/** The minimum number of members that are read at once, or collected before the worst matches are dropped. */
const PORTION_MIN = 128;

interface Match extends ScoredMember {
  /** In the unit of the query. */
  readonly distance: number;
}

export function search(form: QueryForm): KeyCommand['run'] {
  const event = form.center === 'option' ? 'geosearchstore' : 'georadiusstore';
  return (keyspace, args) => {
    const set = SortedSet.open(keyspace, arg(args, sourceAt(form)));
    const query = new Query(args, form, set);
    const matches = findMatches(set, query);
    if (query.destination === undefined) return matches.map((match) => matchReply(match, query));
    const entries: ScoredMember[] = query.storesDistance
      ? matches.map(({ member, distance }) => ({ member, score: distance }))
      : matches;
    return storeSet(
      keyspace,
      query.destination,
      entries.sort(compareScored),
      entries.length,
      event,
    );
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
function* inScores(
  set: SortedSet,
  min: number,
  max: number,
  firstPortion: number,
): Generator<ScoredMember> {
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
