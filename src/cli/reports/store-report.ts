/** Formats a store for the `nokv stores` commands. */

import { formatBytes } from '../../base/text/units.js';
import type { ReportedStore } from '../../cluster/rpc/messages/pd.js';
import { right, type Row } from '../format/table.js';

export const STORE_COLUMNS = [
  'STORE',
  'ADDRESS',
  'HOST',
  'STATE',
  right('REGIONS'),
  right('LEADERS'),
  right('SIZE'),
  right('FREE'),
] as const;

export const storeCells = (store: ReportedStore): Row => [
  store.storeId,
  store.address,
  store.host || '-',
  store.state,
  store.replicas,
  store.leaders,
  formatBytes(store.bytes),
  store.freeBytes === 0 ? '-' : formatBytes(store.freeBytes),
];

export const storeJson = (store: ReportedStore): object => ({
  id: store.storeId,
  address: store.address,
  host: store.host,
  state: store.state,
  regions: store.replicas,
  leaders: store.leaders,
  bytes: store.bytes,
  free_bytes: store.freeBytes === 0 ? null : store.freeBytes,
});
