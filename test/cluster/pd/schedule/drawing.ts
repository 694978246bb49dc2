/**
 * A cluster drawn as text:
 *
 *     store 1 host=a silent=40m drained free=1000
 *     region 7 20 on 1* 2 3! 4?       20 MiB; store 1 leads and gets no response from store 3; store 4 is a learner
 *                                     (3x: store 3 runs, and has lost its replica); young=10s when its members changed
 *                                     10 s ago rows=900 a second, for clients; split=10m when its range changed 10 min
 *                                     ago 3+: store 3 is silent towards PD, but answers the leader; stale: no current
 *                                     leader reports
 *     store 3 unfit                   the store has an alarm for its disk
 *     store 2 unheard                 the store has not reported to this leader of PD
 */

import { MIB } from '../../../../src/base/limits.js';
import type { Operator, Refusal } from '../../../../src/cluster/pd/schedule/operator.js';
import { placeText } from '../../../../src/cluster/pd/schedule/operator.js';
import {
  type ClusterSnapshot,
  type RegionInfo,
  type StoreInfo,
  SILENT_MS,
} from '../../../../src/cluster/pd/schedule/snapshot.js';

const LONG_MS = 3_600_000;
const UNITS: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: 3_600_000 };

export function readDrawing(lines: readonly string[]): ClusterSnapshot {
  const stores: StoreInfo[] = [];
  const regions: RegionInfo[] = [];
  const cutOff: number[][] = [];
  for (const line of lines) {
    const [what, id, ...words] = line.split(/\s+/);
    const marked = words.filter((word) => word.endsWith('+'));
    if (what === 'region') cutOff.push(marked.map((word) => Number.parseInt(word)));
    if (what === 'store') stores.push(storeOf(Number(id), words));
    else if (what === 'region') regions.push(regionOf(Number(id), words));
    else throw new Error(`no such thing: ${line}`);
  }
  const isSilent = (id: number): boolean =>
    stores.some(({ storeId, silentMs }) => storeId === id && silentMs > SILENT_MS);
  const heard = (region: RegionInfo, i: number): RegionInfo => ({
    ...region,
    isStale: region.isStale || isSilent(region.leader),
    ready: region.ready.filter((id) => !isSilent(id) || cutOff[i]?.includes(id)),
  });
  return { stores, regions: regions.map(heard) };
}

const valueOf = (words: readonly string[], name: string): string | undefined =>
  words.find((word) => word.startsWith(`${name}=`))?.slice(name.length + 1);

export function readMs(text: string): number {
  return Number.parseInt(text) * (UNITS[text.at(-1) ?? ''] as number);
}

function storeOf(storeId: number, words: readonly string[]): StoreInfo {
  const free = valueOf(words, 'free');
  const silentMs = readMs(valueOf(words, 'silent') ?? '0s');
  return {
    storeId,
    host: valueOf(words, 'host') ?? '',
    silentMs,
    isReporting: !words.includes('unheard') && silentMs <= SILENT_MS,
    isDrained: words.includes('drained'),
    isUnfit: words.includes('unfit'),
    freeBytes: free === undefined ? undefined : Number(free) * MIB,
  };
}

function regionOf(regionId: number, [size, , ...words]: readonly string[]): RegionInfo {
  const members = words.filter((word) => /^\d/.test(word));
  const idOf = (word: string): number => Number.parseInt(word);
  return {
    regionId,
    bytes: Number(size) * MIB,
    load: Number(valueOf(words, 'rows') ?? 0),
    leader: idOf(members.find((word) => word.endsWith('*')) ?? '0'),
    isStale: words.includes('stale'),
    voters: members.filter((word) => !word.endsWith('?')).map(idOf),
    ready: members.filter((word) => !/[?!x]$/.test(word)).map(idOf),
    lost: members.filter((word) => word.includes('x')).map(idOf),
    learners: members.filter((word) => word.endsWith('?')).map(idOf),
    settledMs: readMs(valueOf(words, 'young') ?? `${LONG_MS / 1000}s`),
    unsplitMs: readMs(valueOf(words, 'split') ?? `${LONG_MS / 1000}s`),
  };
}

export const operatorText = (operator: Operator): string =>
  `${operator.kind} ${placeText(operator)}: ${operator.reason}`;

export const refusalText = ({ regionId, regions, reason }: Refusal): string =>
  `region ${regionId}${regions > 1 ? ` and ${regions - 1} more` : ''}: ${reason}`;
