/** The tables of PD's members and of the stores' latencies, versions and certificates. */

import type { LatencyView, NodeRow, NodesView } from '../dashboard/view-types.js';
import { byId, element } from './element.js';
import { durationText, latencyText } from './format.js';

export function showNodes({ members, stores, nowMs, windowMs }: NodesView): void {
  const common = (row: NodeRow): HTMLElement[] => [
    element('td', '', String(row.id)),
    element('td', '', row.address),
    row.problem === ''
      ? element('td', '', row.version ?? '')
      : element('td', row.problem === 'no answer' ? 'bad-text' : 'warn-text', row.problem),
    certificateCell(row, nowMs),
  ];
  const heads = ['Address', 'Version', 'Certificate'];
  fill(
    'members',
    ['PD member', ...heads, 'Role', 'Timestamps, p50 / p99'],
    members.map((row) => [...common(row), roleCell(row), latencyCell(row.timestamps)]),
  );
  fill(
    'nodes',
    ['Store', ...heads, 'Reads, p50 / p99', 'Writes, p50 / p99'],
    stores.map((row) => [...common(row), latencyCell(row.reads), latencyCell(row.writes)]),
  );
  const period = windowMs === 0 ? 'since each node started' : `of the last ${durationText(windowMs)}`;
  byId('window', HTMLElement).textContent = `Latencies ${period}, rounded up by at most a factor of 2.`;
}

function fill(id: string, heads: readonly string[], rows: readonly HTMLElement[][]): void {
  byId(id, HTMLTableElement).replaceChildren(
    element('thead', '', element('tr', '', ...heads.map((name) => element('th', '', name)))),
    element('tbody', '', ...rows.map((cells) => element('tr', '', ...cells))),
  );
}

function roleCell({ isLeader }: NodeRow): HTMLElement {
  if (isLeader === undefined) return element('td', '', '-');
  return element('td', isLeader ? 'good' : '', isLeader ? 'leader' : 'follower');
}

function certificateCell({ certificate, problem }: NodeRow, nowMs: number): HTMLElement {
  if (certificate === undefined) return element('td', '', problem === '' ? 'no TLS' : '-');
  const leftMs = certificate.expiresMs - nowMs;
  if (leftMs < 0) return element('td', 'bad-text', `expired ${durationText(-leftMs)} ago`);
  const color = nowMs >= certificate.renewMs ? 'warn-text' : '';
  return element('td', color, `expires in ${durationText(leftMs)}`);
}

function latencyCell(latency: LatencyView | undefined): HTMLElement {
  const text = latency && `${latencyText(latency.p50Ms)} / ${latencyText(latency.p99Ms)}`;
  return element('td', '', text ?? '-');
}
