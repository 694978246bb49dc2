/** The settings of the server that data commands obey. */
export interface KeyspaceSettings {
  /** stream-node-max-entries: the step of a trim with `~`. 0: only bytes end a node. */
  readonly streamNodeEntries: number;
}

export const DEFAULT_SETTINGS: KeyspaceSettings = { streamNodeEntries: 100 };
