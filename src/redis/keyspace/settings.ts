/** The settings of the server that data commands obey. */
export interface KeyspaceSettings {
  /** stream-node-max-entries: the granularity of a trim with `~`. With 0, nodes are limited by size only. */
  readonly streamNodeEntries: number;
  /** How much of its memory the process uses now, from 0 to about 1. */
  readonly usedMemoryShare: () => number;
}

export const DEFAULT_SETTINGS: KeyspaceSettings = {
  streamNodeEntries: 100,
  usedMemoryShare: () => 0,
};
