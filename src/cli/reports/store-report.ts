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
  right('ON DISK'),
  right('FREE'),
  right('USED'),
] as const;

/** Each figure is null if it is unknown. The used share is that of the space which the store has or could take. */
function diskOf({
  diskBytes,
  freeBytes,
}: ReportedStore): Record<'disk_bytes' | 'free_bytes' | 'used_share', number | null> {
  if (diskBytes === undefined) return { disk_bytes: null, free_bytes: freeBytes || null, used_share: null };
  const share = freeBytes === 0 ? 1 : diskBytes / (diskBytes + freeBytes);
  return { disk_bytes: diskBytes, free_bytes: freeBytes, used_share: Math.round(1000 * share) / 1000 };
}

function diskCells(store: ReportedStore): Row {
  const { disk_bytes: bytes, free_bytes: free, used_share: share } = diskOf(store);
  const sizes = [bytes, free].map((size) => (size === null ? '-' : formatBytes(size)));
  return [...sizes, share === null ? '-' : `${Math.round(100 * share)} %`];
}

export const storeCells = (store: ReportedStore): Row => [
  store.storeId,
  store.address,
  store.host || '-',
  store.state,
  store.replicas,
  store.leaders,
  formatBytes(store.bytes),
  ...diskCells(store),
];

export const storeJson = (store: ReportedStore): object => ({
  id: store.storeId,
  address: store.address,
  host: store.host,
  state: store.state,
  regions: store.replicas,
  leaders: store.leaders,
  bytes: store.bytes,
  ...diskOf(store),
});
