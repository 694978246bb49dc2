/** The replicated register as a program of simulated clusters. */
import { NO_LIMIT } from '../../../src/raft/core/index.js';
import type { ClusterProgram } from '../../../src/sim/program.js';
import { RegisterClient } from './register-client.js';
import { RegisterLog } from './register-log.js';
import { type Command, type RegisterBug, RegisterStore, Rows } from './register-store.js';

export function registerProgram(bug?: RegisterBug): ClusterProgram {
  return {
    runStore: async (start, onLeader) => {
      // Its disk was lost: it is no member any more.
      if (!start.isNew && start.env.fs.stat('/log') === undefined)
        return new Promise(() => undefined);
      const onLead = (term: number, peerId: number): void => {
        onLeader(term, peerId, 1);
      };
      return new RegisterStore(start, bug, onLead).run();
    },
    connect: (env, addresses) => Promise.resolve(new RegisterClient(env, addresses)),
    readReplicas: (disk) => {
      if (disk.stat('/log') === undefined) return Promise.resolve([]);
      const { storage } = new RegisterLog(disk, [1]);
      const applied = storage.initialState().hardState.commit;
      const rows = new Rows(bug === 'a repeated write is applied again');
      if (applied >= storage.firstIndex()) {
        for (const { data } of storage.entries(storage.firstIndex(), applied + 1, NO_LIMIT)) {
          if (data.length > 0) rows.apply(JSON.parse(Buffer.from(data).toString()) as Command);
        }
      }
      const content = [...rows.values].map(([key, value]) => `${key}=${value}`).sort();
      const found = { content: content.join(' '), nowMs: 0, collectedMs: 0, kept: [], written: [] };
      return Promise.resolve([{ regionId: 1, applied, ...found }]);
    },
  };
}
