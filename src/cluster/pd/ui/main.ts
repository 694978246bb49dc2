/** The entry point of PD's dashboard page. It polls PD every few seconds while the page is visible. */

import type { AlarmView, ClusterView, FindingView, LoadView, NodesView, TrafficView } from '../dashboard/view-types.js';
import { showAlarms } from './alarm-list.js';
import { byId } from './element.js';
import { follow } from './feed.js';
import { showFindings } from './finding-list.js';
import { clockText } from './format.js';
import { HeatMap } from './heat-map.js';
import { LoadCharts } from './load-charts.js';
import { showNodes } from './node-tables.js';
import { RegionTable } from './region-table.js';
import { regionOf } from './region.js';
import { showStores } from './store-table.js';
import { Tiles } from './tiles.js';

const CLUSTER_MS = 5_000;
const TRAFFIC_MS = 20_000;

const charts = new LoadCharts();
const table = new RegionTable();
const tiles = new Tiles(() => {
  table.find('', true);
});
const map = new HeatMap({
  onChoose: (start) => {
    table.find(start);
  },
});

/** The two lists come from different requests, because the members answer while PD has no leader. */
const alarms: Record<'stores' | 'members', readonly AlarmView[]> = { stores: [], members: [] };

/** Fetches a view. @throws (rejects) if PD does not respond */
async function ask(name: string): Promise<unknown> {
  // `fetch` refuses a URL that contains a password. The browser sends the stored credentials by itself.
  const response = await fetch(new URL(`api/${name}`, location.origin + location.pathname));
  if (response.ok) return response.json();
  throw new Error((await response.text()).trim());
}

function showCluster(view: ClusterView): void {
  const { clusterId, stores } = view;
  const regions = view.regions.map(regionOf);
  byId('cluster', HTMLElement).textContent = clusterId;
  tiles.show(stores, regions, view.unlisted);
  showStores(view);
  alarms.stores = view.alarms;
  showAlarms([...alarms.members, ...alarms.stores]);
  const ids = stores.map(({ storeId }) => storeId);
  table.show(regions, ids);
  byId('no-keys', HTMLElement).hidden = view.hidesKeys !== true;
}

function chosenMeasure(): string {
  const chosen = document.querySelector<HTMLInputElement>('input[name=measure]:checked');
  return chosen?.value ?? 'writtenBytes';
}

async function showTraffic(): Promise<void> {
  const measure = chosenMeasure();
  const view = (await ask(measure)) as TrafficView;
  // The user may have selected another measure during the request.
  if (measure === chosenMeasure()) map.show(view, measure.endsWith('Bytes') ? 'bytes' : 'rows');
}

async function refreshMembers(): Promise<void> {
  alarms.members = (await ask('member-alarms')) as AlarmView[];
  showAlarms([...alarms.members, ...alarms.stores]);
}

async function refreshNodes(): Promise<void> {
  const view = (await ask('nodes')) as NodesView;
  showNodes(view);
  tiles.showBackup(view);
}

async function refreshFindings(): Promise<void> {
  showFindings((await ask('findings')) as FindingView[]);
}

async function refreshLoad(): Promise<void> {
  charts.show((await ask('load')) as LoadView);
}

/** The wall time at which the last view of the cluster arrived. */
let shownMs: number | undefined;

async function refreshCluster(): Promise<void> {
  showCluster((await ask('cluster')) as ClusterView);
  shownMs = Date.now();
}

function showState(problem: string | undefined): void {
  const state = byId('state', HTMLElement);
  const age = shownMs === undefined ? '' : ` The figures are as of ${clockText(shownMs, true)}.`;
  const text = problem === undefined ? `as of ${clockText(Date.now())}` : `${problem}.${age} Retrying.`;
  // Screen readers announce only changes of the status, not every refresh.
  if (state.textContent !== text) state.textContent = text;
  state.className = problem === undefined ? '' : 'lost';
}

byId('measures', HTMLElement).addEventListener('change', () => {
  void showTraffic().catch(() => undefined);
});
// Each view has its own feed, so that a node that hangs does not delay the rest of the page.
const intervalMs = CLUSTER_MS;
follow({ ids: ['tiles', 'stores', 'work', 'regions'], intervalMs, refresh: refreshCluster, onState: showState });
follow({ ids: ['alarms'], intervalMs, refresh: refreshMembers });
follow({ ids: ['nodes'], intervalMs, refresh: refreshNodes });
follow({ ids: ['findings'], intervalMs, refresh: refreshFindings });
follow({ ids: ['load'], intervalMs, refresh: refreshLoad });
follow({ ids: ['map'], intervalMs: TRAFFIC_MS, refresh: showTraffic });
