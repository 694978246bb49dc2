/** Before a store stops: another one leads, at once and not after an election timeout. */
import type { Clock } from '../../base/env.js';
import type { Peer, RaftTimes } from '../peer.js';

const LOOK_MS = 10;

export interface HandOverHost {
  readonly clock: Clock;
  readonly times: RaftTimes;
  /** Replicas that lead while somebody is there to do it. */
  leading(): readonly Peer[];
  /** There is something for their next turn. */
  wake(peers: readonly Peer[]): void;
}

/** Resolves when others lead, when nobody is there to do it, or after an election timeout. */
export async function handOver({ clock, times, leading, wake }: HandOverHost): Promise<void> {
  const endMs = clock.monotonicMs() + times.tickMs * times.electionTicks;
  while (clock.monotonicMs() < endMs) {
    const peers = leading();
    if (peers.length === 0) return;
    for (const peer of peers) peer.stepAside();
    wake(peers);
    await clock.sleep(LOOK_MS);
  }
}
