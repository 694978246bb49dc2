/** The settings of the server that data commands obey. */
export interface KeyspaceSettings {
  /** stream-node-max-entries: the step of a trim with `~`. 0: only bytes end a node. */
  readonly streamNodeEntries: number;
  /** How much of its memory the process uses now, from 0 to about 1. */
  readonly usedMemoryShare: () => number;
}

export const DEFAULT_SETTINGS: KeyspaceSettings = {
  streamNodeEntries: 100,
  usedMemoryShare: () => 0,
};
