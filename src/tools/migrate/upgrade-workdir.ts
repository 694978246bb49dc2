/** Runs `nokv upgrade` on the real machine, for the workdir of a database, a store or a PD member. */

import { SILENT_LOG } from '../../base/env.js';
import type { StoreUpgrade } from '../../cluster/raftstore/cluster/upgrade-store.js';
import { MEMBER_MODES, readMode } from '../../engine/files/mode-file.js';
import { settledPath } from '../../engine/files/settled-path.js';
import { createNodeEnv } from '../../env/node-env.js';
import { loadOptions, openWorkdir } from '../../library/embedded/open-workdir.js';

/** A database has no cluster version. @throws the errors of `openWorkdir` and `upgradeStore` */
export async function upgradeWorkdir(workdir: string, optionsFile: string | undefined): Promise<StoreUpgrade> {
  // The command prints the result itself, so the log line of the changed record would only repeat it.
  const env = { ...createNodeEnv(), log: SILENT_LOG };
  if (MEMBER_MODES.includes(readMode(env.fs, settledPath(env.fs, workdir)).mode)) {
    const { upgradeStore } = await import('../../cluster/raftstore/cluster/upgrade-store.js');
    return upgradeStore(env, workdir, optionsFile === undefined ? {} : await loadOptions(optionsFile));
  }
  const db = await openWorkdir(workdir, optionsFile, { createIfMissing: false, alone: true });
  try {
    const { tree } = db.parts;
    await tree.upgradeFormat();
    const formats = { formatBefore: tree.formatAtOpen, format: tree.formatVersion };
    return { ...formats, versionBefore: undefined, version: undefined };
  } finally {
    await db.close();
  }
}
