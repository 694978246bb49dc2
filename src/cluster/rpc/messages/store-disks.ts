/** The encoding of a listed store is frozen, so the `diskBytes` of all stores travel as one field of the trailer. */

import { type Codec, int, list, struct } from '../../../base/bytes/schema.js';
import type { StoresReport } from './pd.js';

interface StoreDisk {
  readonly storeId: number;
  readonly diskBytes: number;
}

export interface StoreDisks {
  readonly disks?: readonly StoreDisk[] | undefined;
}

export const STORE_DISKS: Codec<readonly StoreDisk[]> = list(struct<StoreDisk>({ storeId: int, diskBytes: int }));

export function withDiskList<Report extends StoresReport>(report: Report): Report & StoreDisks {
  const disks = report.stores.flatMap(({ storeId, diskBytes }) =>
    diskBytes === undefined ? [] : { storeId, diskBytes },
  );
  return disks.length === 0 ? report : { ...report, disks };
}

export function withoutDiskList<Report extends StoresReport>(received: Report & StoreDisks): Report {
  const { disks = [], ...report } = received;
  const byId = new Map(disks.map((disk) => [disk.storeId, disk]));
  return {
    ...report,
    stores: report.stores.map((store) => ({ ...store, ...byId.get(store.storeId) })),
  } as unknown as Report;
}
