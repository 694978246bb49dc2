/** Supplies init.ts and rollback.ts with the steps that need a running store. That store runs alone, without a network. */
import { NokvError } from '../base/errors.js';
import type { Env } from '../base/env.js';
import { Poller } from '../base/time/poll.js';
import { PREPARING } from '../engine/files/mode-file.js';
import type { OpenOptions } from '../engine/options.js';
import { settledPath } from '../engine/files/settled-path.js';
import { initMember, type ReplicaIds } from './init.js';
import { rollBack } from './rollback.js';
import { type OpenedStore, openStore } from '../raftstore/lifecycle/open-store.js';
import { silentTransport } from '../rpc/net/silent-transport.js';
import { fromNotes, toNotes } from './bookkeeping.js';

/** A single voter always wins its election, so the timeouts can be very short. */
const FAST_ELECTION = { tickMs: 10, electionTicks: 3, heartbeatTicks: 1 };
const POLL_MS = 5;
/** The time limit for applying the Raft log. A replica that exceeds it is considered broken. */
const APPLY_TIMEOUT_MS = 600_000;

/**
 * Makes the workdir the first replica of a cluster. See `initMember` for the result and errors, and InitOptions for
 * `keepsHistory`.
 */
export function initWorkdir(
  newEnv: () => Env,
  workdir: string,
  member: ReplicaIds,
  engine: OpenOptions = {},
  keepsHistory?: boolean,
): Promise<boolean> {
  const path = settledPath(newEnv().fs, workdir);
  const trialStart = async (): Promise<void> => {
    const { close } = await openAlone(newEnv(), path, member, { engine, modes: [PREPARING] });
    await close();
  };
  return initMember(newEnv, path, member, {
    engine,
    keepsHistory,
    bookkeeping: toNotes,
    trialStart,
  });
}

/** Makes the workdir an embedded database again. See `rollBack` for the result and errors. */
export function rollBackWorkdir(
  newEnv: () => Env,
  workdir: string,
  onTimeOffset: (offsetMs: number) => void = () => undefined,
): Promise<boolean> {
  const path = settledPath(newEnv().fs, workdir);
  return rollBack(newEnv, path, {
    bookkeeping: fromNotes,
    onTimeOffset,
    withLogApplied: async ({ clusterId = '', storeId = 0 }, then) => {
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
  { clusterId, storeId }: Pick<ReplicaIds, 'clusterId' | 'storeId'>,
  more: { readonly engine?: OpenOptions; readonly modes?: readonly string[] } = {},
): Promise<OpenedStore> {
  const addresses = new Map([[storeId, '']]);
  const options = { ...more, clusterId, storeId, addresses, members: [storeId] };
  return openStore(
    env,
    workdir,
    { ...options, times: FAST_ELECTION, isFirstStart: false },
    silentTransport(),
  );
}

/**
 * Waits until every region has applied its whole Raft log, which may be the only durable copy of acknowledged writes.
 * @throws NokvError NOKV_UNHEALTHY if the log cannot be applied
 */
async function applyAll({ clock }: Env, { store }: { store: OpenedStore['store'] }): Promise<void> {
  const poller = new Poller(clock, { timeoutMs: APPLY_TIMEOUT_MS, delayMs: POLL_MS });
  for (; ; await poller.sleep()) {
    const peers = [...store.peers];
    // A region with other replicas has no quorum here. The caller refuses such a workdir.
    const isAlone = peers.every(({ region }) => region.stores.size <= 1);
    if (!isAlone) return;
    if (peers.every((peer) => peer.isLeader && peer.region.applied === peer.log.lastIndex()))
      return;
    const problem = store.failure || peers.find((peer) => peer.problem !== '')?.problem;
    if (problem !== undefined || poller.isOver) {
      throw new NokvError('NOKV_UNHEALTHY', `Cannot apply the Raft log: ${problem ?? ''}`, {
        hint: 'Nothing was changed. Run "nokv check" for details',
      });
    }
  }
}
