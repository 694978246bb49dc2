/**
 * Builds the data of PD's dashboard page, which is served as JSON. Keys are formatted for display, and long keys are
 * truncated.
 */

import type { Clock } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { describeRange, GapFinder, type UserRange } from '../../../base/key-range.js';
import { readableKey } from '../../../base/text/escaped-text.js';
import { alarmTexts } from '../../rpc/messages/alarm-text.js';
import type { StoresReport } from '../../rpc/messages/pd.js';
import { snapshotLine } from '../../rpc/messages/snapshot-text.js';
import type { Registry } from '../registry.js';
import { isLedAt, type KnownRoute } from '../routes.js';
import { forEachSlice } from '../slices.js';
import { beginningOf, type Measure, MEASURES, SPAN_MS, type TrafficHistory } from './traffic-history.js';
import type { AlarmView, ClusterView, RegionView, TrafficView } from './view-types.js';

/** The name of the view of stores and regions. The other views are named after the traffic measures. */
export const CLUSTER_VIEW = 'cluster';
/** The name of the view of the alarms of PD's members, which the member that serves the page collects. */
export const MEMBER_ALARMS_VIEW = 'member-alarms';

/** With six levels per doubling, one byte covers rates up to 2^42. */
const LEVELS_PER_DOUBLING = 6;
const KEY_LENGTH_MAX = 120;
const GAPS_LISTED_MAX = 5;
const SNAPSHOTS_LISTED_MAX = 8;
/** A follower is shown as lagging when it is more than this many entries behind its leader. */
const LAG_MAX = 100;
/** The most regions that the page lists. Those with a problem have priority. */
const LISTED_MAX = 10_000;

export function clusterView(
  clusterId: string,
  registry: Registry,
  report: StoresReport,
  nowMs: number,
  routes = registry.routes,
): ClusterView {
  const regions = routes.map((known) => regionView(known, nowMs));
  const alarms = [...registry.known].flatMap(([storeId, { facts }]) => alarmTexts(storeId, facts?.alarms));
  const snapshotLines = (report.snapshots ?? []).slice(0, SNAPSHOTS_LISTED_MAX).map(snapshotLine);
  return { clusterId, ...report, regions, alarms, snapshotLines };
}

/**
 * Returns `head`, a view without regions, as JSON with at most `listedMax` of the routes. The work is done in slices.
 */
export async function clusterViewJson(
  clock: Pick<Clock, 'nextTurn'>,
  head: ClusterView,
  routes: readonly KnownRoute[],
  nowMs: number,
  listedMax = LISTED_MAX,
): Promise<string> {
  const all = routes.slice();
  const troubled = new Set<KnownRoute>();
  await forEachSlice(clock, all.length > listedMax ? all : [], (slice) => {
    for (const known of slice) {
      if (troubled.size < listedMax && hasProblem(known, nowMs)) troubled.add(known);
    }
  });
  let healthyLeft = listedMax - troubled.size;
  const unlisted = { regions: 0, problems: 0, bytes: 0, writes: 0, reads: 0 };
  const parts: string[] = [];
  const finder = new GapFinder();
  await forEachSlice(clock, all, (slice) => {
    const listed: RegionView[] = [];
    for (const known of slice) {
      finder.visit(known.route);
      if (troubled.has(known) || healthyLeft-- > 0) {
        listed.push(regionView(known, nowMs));
        continue;
      }
      const { status } = known;
      unlisted.regions++;
      unlisted.bytes += status?.bytes ?? 0;
      if (troubled.size === listedMax && hasProblem(known, nowMs)) unlisted.problems++;
      if (!isLedAt(known, nowMs)) continue;
      unlisted.writes += status?.traffic.writes ?? 0;
      unlisted.reads += status?.traffic.reads ?? 0;
    }
    if (listed.length > 0) parts.push(JSON.stringify(listed).slice(1, -1));
  });
  const rest = {
    ...head,
    alarms: [...gapAlarms(finder.gaps), ...head.alarms],
    regions: undefined,
    unlisted: unlisted.regions > 0 ? unlisted : undefined,
  };
  return `${JSON.stringify(rest).slice(0, -1)},"regions":[${parts.join(',')}]}`;
}

/** Returns one alarm for all key ranges that the routing table does not cover, or none. */
function gapAlarms(gaps: readonly UserRange[]): AlarmView[] {
  if (gaps.length === 0) return [];
  const listed = gaps.slice(0, GAPS_LISTED_MAX).map((gap) => describeRange(gap, shown));
  const more = gaps.length > listed.length ? `; and ${gaps.length - listed.length} more ranges` : '';
  const text = `no region leader has reported these keys: ${listed.join('; ')}${more}`;
  const help =
    'This is normal for a few seconds after a start or a split. ' +
    'If it lasts, start the stores that are down, and run: nokv doctor --cluster ADDRESSES';
  return [{ kind: 'keys-unserved', severity: 'failure', text, help, ageMs: 0 }];
}

const hasProblem = (known: KnownRoute, nowMs: number): boolean => !isLedAt(known, nowMs) || problemOf(known) !== '';

function regionView(known: KnownRoute, nowMs: number): RegionView {
  const { route, status } = known;
  const isLed = isLedAt(known, nowMs);
  const { writes = 0, reads = 0, writtenBytes = 0, readBytes = 0 } = status?.traffic ?? {};
  const traffic = isLed ? ([writes, reads, writtenBytes, readBytes] as const) : NOTHING;
  return [
    route.regionId,
    shown(route.start),
    shown(route.end),
    isLed ? route.leaderStore : 0,
    route.members.map(({ storeId }) => storeId).sort(inOrder),
    status?.bytes ?? 0,
    ...traffic,
    isLed ? problemOf(known) : 'no leader',
  ];
}

const NOTHING = [0, 0, 0, 0] as const;

const inOrder = (a: number, b: number): number => a - b;

/** Describes what is wrong with a region according to its leader, or returns an empty string. */
function problemOf({ route, status }: KnownRoute): string {
  const { progress = [], lastIndex = 0 } = status ?? {};
  const named = (some: readonly { readonly storeId: number }[]): string =>
    `store${some.length === 1 ? '' : 's'} ${some
      .map(({ storeId }) => storeId)
      .sort(inOrder)
      .join(', ')}`;
  const away = progress.filter(({ isActive }) => !isActive);
  if (away.length > 0) return `${named(away)} away`;
  const learners = route.members.filter(({ role }) => role === 'learner');
  if (learners.length > 0) return `${named(learners)} ${learners.length === 1 ? 'gets' : 'get'} a copy`;
  const behind = progress.filter(({ match }) => lastIndex - match > LAG_MAX);
  return behind.length > 0 ? `${named(behind)} behind` : '';
}

function shown(key: Uint8Array | undefined): string {
  if (key === undefined) return '';
  const beginning = beginningOf(key, KEY_LENGTH_MAX);
  const text = readableKey(beginning);
  return beginning.length < key.length ? `${text}...` : text;
}

/** Returns the heat map of one measure. @throws NokvError NOKV_NOT_FOUND for an unknown measure */
export function trafficView(history: TrafficHistory, name: string): TrafficView {
  if (!isMeasure(name)) {
    throw new NokvError('NOKV_NOT_FOUND', `There is no view "${name}"`, {
      hint: `There are ${[CLUSTER_VIEW, ...MEASURES].join(', ')}`,
    });
  }
  const { starts, spans } = history.read(name);
  const levels = new Uint8Array(starts.length * spans.length);
  spans.forEach(({ values }, i) => {
    values.forEach((value, row) => {
      levels[i * starts.length + row] = levelOf(value);
    });
  });
  return {
    spanMs: SPAN_MS,
    from: spans.map(({ fromMs }) => fromMs),
    starts: starts.map(shown),
    levels: Buffer.from(levels).toString('base64'),
    levelsPerDoubling: LEVELS_PER_DOUBLING,
  };
}

const isMeasure = (name: string): name is Measure => MEASURES.some((measure) => measure === name);

const levelOf = (value: number): number => Math.min(255, Math.round(LEVELS_PER_DOUBLING * Math.log2(1 + value)));
