/** The table of stores, and the list of Raft snapshots and operators. */

import type { ClusterView, ReportedOperator, ReportedStore } from '../dashboard/view-types.js';
import { byId, element, meter } from './element.js';
import { countText, durationText, sizeText } from './format.js';

const COLUMNS = ['Store', 'Address', 'Machine', 'State', 'Replicas', 'Leaders', 'Est. size', 'Free'];
const NUMBERS = ['Replicas', 'Leaders', 'Free'];
/** The most operators that the page lists. */
const OPERATORS_MAX = 8;

export function showStores({ stores, operators, snapshotLines, steering }: ClusterView): void {
  const head = element('tr', '', ...COLUMNS.map((name) => element('th', NUMBERS.includes(name) ? 'number' : '', name)));
  const largest = Math.max(1, ...stores.map(({ bytes }) => bytes));
  const evicted = new Map(steering?.evictions.map(({ storeId, leftMs }) => [storeId, leftMs]));
  const rows = stores.map((store) => rowOf(store, largest, evicted.get(store.storeId)));
  const parts = [element('thead', '', head), element('tbody', '', ...rows)];
  byId('stores', HTMLTableElement).replaceChildren(...parts);
  const pauseLeftMs = steering?.pauseLeftMs ?? 0;
  byId('work', HTMLElement).hidden = operators.length + snapshotLines.length === 0 && pauseLeftMs === 0;
  const pause = ` balancing for another ${durationText(pauseLeftMs)}; repairs go on`;
  const shown = [
    ...(pauseLeftMs === 0 ? [] : [element('li', '', element('b', 'warn-text', 'paused'), pause)]),
    ...snapshotLines.map((line) => element('li', '', element('b', '', 'copy'), ` ${line}`)),
    ...operators.slice(0, OPERATORS_MAX).map(lineOf),
  ];
  if (operators.length > OPERATORS_MAX) {
    const more = `and ${countText(operators.length - OPERATORS_MAX)} more: nokv pd operators`;
    shown.push(element('li', 'hint', more));
  }
  byId('operators', HTMLElement).replaceChildren(...shown);
}

function rowOf(store: ReportedStore, largest: number, evictedMs?: number): HTMLTableRowElement {
  const { storeId, address, host, state, replicas, leaders, bytes, freeBytes, silentMs } = store;
  const isUp = state === 'up';
  const since = isUp ? '' : ` for ${durationText(silentMs)}`;
  const isSilent = state === 'silent' || state === 'dead';
  const color = isUp ? 'good' : isSilent ? 'bad-text' : 'warn-text';
  const eviction = evictedMs === undefined ? '' : `, leaders kept off for ${durationText(evictedMs)}`;
  const size = sizeText(bytes);
  return element(
    'tr',
    '',
    element('td', '', String(storeId)),
    element('td', '', address),
    element('td', '', host),
    element('td', color, isSilent ? `${state}${since}` : `${state}${eviction}`),
    element('td', 'number', countText(replicas)),
    element('td', 'number', countText(leaders)),
    element('td', '', meter(bytes / largest, size), size),
    element('td', 'number', sizeText(freeBytes)),
  );
}

function lineOf(operator: ReportedOperator): HTMLElement {
  const { state, kind, regionId, regions, from, to, reason, problem, agoMs } = operator;
  const source = from === 0 ? '' : ` from store ${from}`;
  const target = to === 0 ? '' : ` to ${kind === 'merge' ? 'region' : 'store'} ${to}`;
  const more = regions > 1 ? ` and ${countText(regions - 1)} more` : '';
  const why = [reason, problem].filter((text) => text !== '').join('; ');
  const when = state === 'planned' || state === 'refused' ? '' : `, ${durationText(agoMs)} ago`;
  const text = ` ${kind} region ${regionId}${more}${source}${target}: ${why}${when}`;
  const color = state === 'failed' || state === 'refused' ? 'warn-text' : '';
  return element('li', '', element('b', color, state), text);
}
