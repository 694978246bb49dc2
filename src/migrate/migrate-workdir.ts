/** Into a cluster and back, for the command line: `nokv migrate init` and `rollback`. */
import { NokvError } from '../base/errors.js';
import type { Env } from '../base/env.js';
import { PREPARING } from '../engine/files/mode-file.js';
import type { OpenOptions } from '../engine/options.js';
import { settledPath } from '../engine/files/settled-path.js';
import { initMember, type NewMember } from './init.js';
import { rollBack } from './rollback.js';
import { type OpenedStore, openStore } from '../raftstore/lifecycle/open-store.js';
import { silentTransport } from '../rpc/net/silent-transport.js';
import { fromNotes, toNotes } from './bookkeeping.js';

/** Nobody else could win the election, so that it need not wait for long. */
const QUICK = { tickMs: 10, electionTicks: 3, heartbeatTicks: 1 };
const LOOK_MS = 5;
/** A replica that has not applied what it acknowledged by then has a problem that it names. */
const SETTLE_MS = 600_000;

/** As initMember. `keepsHistory` as in InitOptions. */
export function initWorkdir(
  newEnv: () => Env,
  workdir: string,
  member: NewMember,
  engine: OpenOptions = {},
  keepsHistory?: boolean,
): Promise<boolean> {
  const path = settledPath(newEnv().fs, workdir);
  const tryOut = async (): Promise<void> => {
    const { close } = await openAlone(newEnv(), path, member, { engine, modes: [PREPARING] });
    await close();
  };
  return initMember(newEnv, path, member, { engine, keepsHistory, bookkeeping: toNotes, tryOut });
}

/** As rollBack. */
export function rollBackWorkdir(
  newEnv: () => Env,
  workdir: string,
  onTimeOffset: (offsetMs: number) => void = () => undefined,
): Promise<boolean> {
  const path = settledPath(newEnv().fs, workdir);
  return rollBack(newEnv, path, {
    bookkeeping: fromNotes,
    onTimeOffset,
    settle: async ({ clusterId = '', storeId = 0 }, then) => {
      const env = newEnv();
      const opened = await openAlone(env, path, { clusterId, storeId });
      try {
        await applyAll(env, opened);
        await then(opened.db);
      } finally {
        await opened.close();
      }
    },
  });
}

function openAlone(
  env: Env,
  workdir: string,
  { clusterId, storeId }: Pick<NewMember, 'clusterId' | 'storeId'>,
  more: { readonly engine?: OpenOptions; readonly modes?: readonly string[] } = {},
): Promise<OpenedStore> {
  const addresses = new Map([[storeId, '']]);
  const options = { ...more, clusterId, storeId, addresses, members: [storeId] };
  return openStore(
    env,
    workdir,
    { ...options, times: QUICK, isFirstStart: false },
    silentTransport(),
  );
}

/** What was acknowledged is in the log, and maybe nowhere else. @throws NokvError NOKV_UNHEALTHY when it cannot be applied */
async function applyAll({ clock }: Env, { store }: { store: OpenedStore['store'] }): Promise<void> {
  const endMs = clock.monotonicMs() + SETTLE_MS;
  for (;;) {
    const peers = [...store.peers];
    // With other members nothing could be applied: who called refuses that.
    const isAlone = peers.every(({ row }) => row.stores.size <= 1);
    if (!isAlone) return;
    if (peers.every((peer) => peer.isLeader && peer.row.applied === peer.log.lastIndex())) return;
    const problem = store.failure || peers.find((peer) => peer.problem !== '')?.problem;
    if (problem !== undefined || clock.monotonicMs() > endMs) {
      throw new NokvError('NOKV_UNHEALTHY', `Cannot apply what was written: ${problem ?? ''}`, {
        hint: 'Nothing was changed. "nokv check" tells more',
      });
    }
    await clock.sleep(LOOK_MS);
  }
}
