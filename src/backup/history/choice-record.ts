/**
 * A choice between the histories of a target: it selects one state, and gives up everything else that the target held
 * at that time. It is stored as JSON in the target's object `choice`, and in the note of a restored workdir. See
 * docs/internals/formats/change-log.md.
 */

import { isJsonObject } from '../../base/files/json-file.js';

export const CHOICE_NAME = 'choice';

export interface Choice {
  /** The wall time of the choice. It orders the choices that were made among the same states. */
  readonly madeMs: number;
  /** The selected full backup, and the chain that continues it, if any. */
  readonly backup: number;
  readonly chain: string | undefined;
  /** False if later states need not have all of the selected history, as after a return to an earlier time. */
  readonly isWhole: boolean;
  /** The newest full backup at that time. Its time identifies the target, whose path may be spelled in many ways. */
  readonly lastBackup: number;
  readonly lastBackupMs: number;
  /** The counter and the checkpoint of the newest chain at that time, or 0. No follower continues an older chain. */
  readonly lastChain: number;
  readonly lastChainMs: number;
}

const NUMBERS = ['madeMs', 'backup', 'lastBackup', 'lastBackupMs', 'lastChain', 'lastChainMs'] as const;

/** Returns undefined if the stored form is absent or malformed. */
export function decodeChoice(json: unknown): Choice | undefined {
  if (!isJsonObject(json) || NUMBERS.some((name) => typeof json[name] !== 'number')) return undefined;
  const numbers = Object.fromEntries(NUMBERS.map((name) => [name, json[name]])) as Pick<Choice, NumberName>;
  const chain = typeof json['chain'] === 'string' ? json['chain'] : undefined;
  return { chain, isWhole: json['isWhole'] === true, ...numbers };
}

type NumberName = (typeof NUMBERS)[number];
