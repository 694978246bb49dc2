/** What the parts of the disaster test share. */
import type { Run } from '../chaos/run.js';
import type { Commands } from './commands.js';

export interface Settings {
  readonly backups: number;
  readonly points: number;
  readonly majorities: number;
  readonly stores: number;
  readonly kills: number;
  readonly seed: number;
  readonly port: number | undefined;
  readonly isVerbose: boolean;
}

export interface Drill {
  readonly settings: Settings;
  readonly run: Run;
  readonly commands: Commands;
  /** A temporary folder. */
  readonly home: string;
}
