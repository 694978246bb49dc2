import { describe, expect, it } from 'vitest';
import { restoreRefusal } from '../../../../src/cluster/raftstore/cluster/restore-gate.js';
import type { Call } from '../../../../src/cluster/rpc/messages/calls.js';
import type { RestoreState } from '../../../../src/cluster/rpc/messages/restore-state.js';
import { requestFor } from '../../rpc/request-for.js';
import { putCall } from '../store-group.js';

const RUNNING: RestoreState = {
  value: 5,
  revision: 3,
  run: 20,
  step: 1,
  backup: 1,
  atMs: 0,
  finishedId: 0,
  finishedTs: 0,
};
const FINISHED: RestoreState = { ...RUNNING, value: 0, finishedId: 5, finishedTs: 100 };
const PUT = putCall('a', '1');

function answerOf(restore: RestoreState, call: Call, restoreRun = 0, isBehindRestore = false): string {
  return (
    restoreRefusal({ restore, isBehindRestore }, requestFor(call, { restoreRun }), false)?.failure?.code ?? 'served'
  );
}

describe('the gate of a restore', () => {
  it.each([
    ['only the current run while it is closed', RUNNING, ['NOKV_REFUSED', 'NOKV_REFUSED', 'served', 'NOKV_BUSY']],
    ['only ordinary clients afterwards', FINISHED, ['served', 'NOKV_REFUSED', 'NOKV_REFUSED', 'NOKV_BUSY']],
  ])('serves %s', (_, restore, answers) => {
    expect([0, 19, 20, 21].map((run) => answerOf(restore, PUT, run))).toEqual(answers);
  });

  it('serves no rows on a store whose record is behind', () => {
    expect(answerOf({ ...FINISHED, revision: 0 }, PUT, 0, true)).toBe('NOKV_BUSY');
  });

  it('lets a write pass only if it touches no rows', () => {
    const probe = { kind: 'write', conditions: [], operations: [] } as const;
    const clears = [{ family: 0, start: undefined, end: undefined }];
    expect([answerOf(RUNNING, probe), answerOf(RUNNING, { ...probe, clears })]).toEqual(['served', 'NOKV_REFUSED']);
  });

  it('resumes no watch from before the end of the restore', () => {
    const answers = [99, 100].map((version) => answerOf(FINISHED, { kind: 'changes', after: { version } } as Call));
    expect(answers).toEqual(['NOKV_HISTORY_GONE', 'served']);
  });
});
