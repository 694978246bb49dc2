/** Tests the findings for processes and clusters. doctor-workdir.long.built.test.ts tests those for workdirs. */

import { describe, expect, it } from 'vitest';
import { shellWord } from '../../../src/base/text/shell-word.js';
import { timestampOf } from '../../../src/base/time/timestamp.js';
import { backupLines, diagnosisLines } from '../../../src/cli/doctor/diagnosis-text.js';
import { backupTexts } from '../../../src/cluster/pd/ui/format.js';
import { alarmTexts } from '../../../src/cluster/rpc/messages/alarm-text.js';
import type { ReportedOperator, StoresReport, StoreState } from '../../../src/cluster/rpc/messages/pd.js';
import type { RegionStatus } from '../../../src/cluster/rpc/messages/status.js';
import type { Statuses } from '../../../src/library/client/admin/cluster-status.js';
import { backupStatusOf } from '../../../src/tools/diagnose/checks/backup-status.js';
import { diagnoseCluster } from '../../../src/tools/diagnose/checks/cluster-checks.js';
import type { Diagnosis } from '../../../src/tools/diagnose/checks/diagnosis.js';
import { diagnoseProcess } from '../../../src/tools/diagnose/checks/process-checks.js';
import { clusterSurvey, type ControlPlaneAnswer } from '../../../src/tools/diagnose/cluster-survey.js';
import { type OpenedDb, openSim, TINY } from '../../engine/db-fixture.js';
import { leaderStatus, regionStatus, statusesOf } from '../../library/client/admin/node-statuses.js';
import { RUN_MANUALLY } from '../../support/step-policy.js';

describe('diagnoseProcess', () => {
  function found({ db, env }: OpenedDb, more: object = {}, healthProblem = ''): string[] {
    const facts = {
      address: 'a',
      stats: { ...db.stats(), ...more },
      healthProblem,
      nowMs: env.clock.nowMs(),
    };
    return diagnoseProcess(facts, alarmTexts).findings.map(({ id }) => id);
  }

  it('finds readers that stay open for more than an hour', async () => {
    const sim = await openSim(TINY);
    sim.db.snapshot();
    sim.db.begin();
    expect(found(sim)).toEqual([]);
    sim.env.clock.advance(3_700_000);
    expect(found(sim)).toEqual(['old-snapshot', 'old-transaction']);
  });

  it('finds a disk that fills up', async () => {
    const sim = await openSim(TINY);
    const { fs } = sim.env;
    fs.setCapacity(fs.usedBytes + 1024 * 1024);
    expect(found(sim)).toEqual(['disk-low']);
    fs.setCapacity(fs.usedBytes + 8192);
    await expect(sim.db.put('a', 'b')).rejects.toMatchObject({ code: 'NOKV_NO_SPACE' });
    expect(found(sim)).toEqual(['disk-full']);
  });

  it.each([
    ['writes-failed', '.wal'],
    ['background-failed', '.sst'],
  ])('finds %s when %s files cannot be synced', async (id, path) => {
    const sim = await openSim({ ...TINY, durability: 'disk' });
    sim.env.fs.injectFault({ op: 'sync', path, errno: 'EIO', times: Infinity });
    await expect(sim.db.put('a', 'b').then(() => sim.db.flush())).rejects.toThrow();
    expect(found(sim)).toEqual([id]);
  });

  it('tracks a stalled compaction', async () => {
    const policy = {
      ...RUN_MANUALLY,
      pause: (lane: string) => (lane === 'flush' ? ('microtask' as const) : ('manual' as const)),
    };
    const sim = await openSim({ ...TINY, l0CompactionTrigger: 2, l0SlowdownTrigger: 8, l0StopTrigger: 10 }, { policy });
    const seen = new Set<string>();
    for (let i = 0; i < 10; i++) {
      await Promise.all([sim.db.put('a', 'b'), sim.env.clock.run(100)]);
      await sim.db.flush();
      for (const id of found(sim)) seen.add(id);
    }
    expect(seen).toEqual(new Set(['compaction-behind', 'writers-slowed', 'writers-stopped']));
  });

  it('finds slow syncs once there are enough samples', async () => {
    const sim = await openSim({ ...TINY, durability: 'disk' });
    sim.env.fs.onOperation = () => sim.env.clock.advance(600);
    await sim.db.put('a', 'b');
    expect(found(sim)).toEqual([]);
    for (let i = 0; i < 100; i++) await sim.db.put('a', 'b');
    expect(found(sim)).toEqual(['slow-syncs']);
  });

  it('shows what a process knows about backups, and stays healthy without one', () => {
    const diagnose = (stats: Record<string, unknown>) =>
      diagnoseProcess({ address: 'a', stats, healthProblem: '', nowMs: 9000 }, alarmTexts);
    const linesOf = (stats: Record<string, unknown>) => backupLines(diagnose(stats), false).join('\n');
    expect(diagnose({ last_backup_ms: 0 })).toMatchObject({ is_healthy: true, findings: [] });
    expect(linesOf({ last_backup_ms: 0 })).toContain('No full backup is recorded');
    expect(linesOf({ last_backup_ms: 4000 })).toContain('last full backup 5.0 s ago');
    // A clock that was ahead must not make an old backup look fresh, but clocks may differ a little.
    expect(linesOf({ last_backup_ms: 9000 + 7_200_000 })).toMatch(/dated 2 h.* in the future/);
    expect(diagnose({ last_backup_ms: 12_000 }).backups?.last_full_age_ms).toBe(0);
    const following = linesOf({ backup_log: { lag_ms: 2000, checkpoint_ms: 7000 } });
    expect(following).toMatch(/does not know the last full backup.*change log 2.0 s behind/s);
    expect(linesOf({ backup_log: { lag_ms: 2000, checkpoint_ms: null } })).not.toContain('behind');
  });

  it('does not show a change log that ends in the future as up to date', () => {
    const backups = backupStatusOf({ nowMs: 9000, lastFullMs: 4000, logLagMs: -7_200_000 }, '');
    const diagnosis = { kind: 'workdir', backups } as Diagnosis;
    expect(backupLines(diagnosis, false)[1]).toMatch(/change log dated 2 h.* in the future/);
    expect(backupTexts(-7_200_000, -7_200_000)).toEqual({
      full: 'in the future',
      log: 'in the future',
    });
  });

  it('reports refused writes', async () => {
    const sim = await openSim({ ...TINY, hotKeyWriteLimit: 2 });
    for (let i = 0; i < 5; i++) await sim.db.put('a', 'b').catch(() => undefined);
    expect(found(sim)).toEqual(['hot-key-refused']);
  });

  it.each([
    ['clients-refused', { redis: { connections_refused: 1 } }, ''],
    ['replica-down', { raft: { regions_missing_member: 1 } }, ''],
    ['no-leader', { pd: { regions_without_leader: 1 } }, ''],
    ['store-down', { pd: { stores_by_state: { dead: 1 } } }, ''],
    ['node-unhealthy', {}, 'region 1 has no leader'],
  ])('finds %s in the metrics of a server', async (id, more, problem) => {
    expect(found(await openSim(TINY), more, problem)).toEqual([id]);
  });
});

describe('diagnoseCluster', () => {
  const NOW_MS = 1_800_000_000_000;
  const ALL = ['', ''] as const;
  const leader = leaderStatus(1, ALL, [1, 2, 3]);
  const follower = regionStatus(1, ALL, [1, 2, 3]);
  const led = (fields: Partial<RegionStatus> = {}): Statuses =>
    statusesOf([{ ...leader, ...fields }], [follower], [follower]);
  const report = (storeId: number, state: StoreState): StoresReport => ({
    stores: [
      {
        storeId,
        address: `s${storeId}`,
        host: '',
        state,
        replicas: 0,
        leaders: 0,
        bytes: 0,
        freeBytes: 0,
        silentMs: 0,
      },
    ],
    operators: [],
  });
  const refused = {
    state: 'refused',
    regionId: 1,
    reason: 'no store has room',
  } as ReportedOperator;
  const full = new Map(
    [...led()].map(([name, status]) => [name, status && { ...status, freeBytes: Number(name === 's2') }]),
  );

  it('prints a whole command for the first backup, on a line of its own', () => {
    const survey = clusterSurvey(led(), undefined, NOW_MS);
    const backups = { nowMs: NOW_MS, lastFullMs: undefined, logLagMs: undefined };
    const diagnosis = diagnoseCluster({ ...survey, backups }, { cluster: 's1:1,s2:1' });
    expect(backupLines(diagnosis, false).map((line) => line.trim())).toContain(
      'nokv backup create --cluster s1:1,s2:1 --to ./backups',
    );
  });

  const members = leader.members.map((one) => (one.storeId === 3 ? { ...one, role: 'learner' as const } : one));
  const replacing = statusesOf([{ ...leader, members }], [follower], [{ ...follower, role: 'learner' }]);
  const operators = (...states: ReportedOperator['state'][]): StoresReport => ({
    stores: [],
    operators: states.map((state) => ({
      ...refused,
      state,
      kind: 'add',
      problem: '',
      agoMs: 0,
      tookMs: 700_000,
    })),
  });
  const corruptFor = (ageMs: number, names = ['s2']): Statuses => {
    const alarms = [{ kind: 'corrupt-replica', regionId: 1, detail: '', ageMs }];
    return new Map(
      [...led()].map(([name, status]) => [name, status && names.includes(name) ? { ...status, alarms } : status]),
    );
  };

  it.each<[string, Statuses, ControlPlaneAnswer?]>([
    ['', led()],
    ['', led(), report(4, 'drained')],
    ['', statusesOf([leader], [follower], [follower], undefined)],
    ['store-down', led(), report(4, 'dead')],
    ['store-silent', led(), report(2, 'silent')],
    ['control-plane-down', led(), new Error('no answer')],
    ['move-blocked', led(), { stores: [], operators: [refused] }],
    ['disk-full', full],
    ['store-down replica-down', statusesOf([leader], [follower], undefined)],
    ['replica-down', statusesOf([leader], [follower], [])],
    ['no-leader store-down', statusesOf([follower], undefined, undefined)],
    ['no-leader', led(leaderStatus(1, ALL, [1, 2, 3], [1]))],
    ['replica-cut-off', led(leaderStatus(1, ALL, [1, 2, 3], [1, 2]))],
    ['few-voters replica-behind', replacing],
    ['few-voters replica-behind', replacing, operators('failed', 'done', 'failed')],
    ['repair-stalled few-voters replica-behind', replacing, operators('failed', 'failed')],
    ['repair-stalled few-voters replica-behind', replacing, operators('running')],
    ['', led(), operators('failed', 'failed')],
    ['corrupt-replica', corruptFor(1_000)],
    ['corrupt-replica', corruptFor(1_000, ['s1', 's2'])],
    ['corrupt-replica no-healthy-replica', corruptFor(1_000, ['s1', 's2', 's3'])],
    ['corrupt-replica repair-stalled', corruptFor(700_000)],
    ['replica-behind', led({ applied: 900 })],
    ['old-lock', led({ oldestLock: timestampOf(NOW_MS - 120_000) })],
    ['few-replicas', statusesOf([leaderStatus(1, ALL, [1])], [])],
  ])('case %#: finds "%s"', (ids, statuses, answer?) => {
    const { findings } = diagnoseCluster(clusterSurvey(statuses, answer, NOW_MS), {
      cluster: 's1',
    });
    expect(findings.map(({ id }) => id).join(' ')).toBe(ids);
  });

  it('does not contradict the alarm disk-full with the smaller reserve of the engine', () => {
    const alarms = alarmTexts(2, [{ kind: 'disk-full', regionId: 0, detail: '', ageMs: 0 }]);
    const { findings } = diagnoseCluster({ ...clusterSurvey(full, undefined, NOW_MS), alarms }, {});
    expect(findings.map(({ summary }) => summary)).toEqual(['A node has a full disk.']);
  });

  it('offers the command that names the best way to free a full disk', () => {
    const alarms = alarmTexts(2, [{ kind: 'disk-full', regionId: 0, detail: '', ageMs: 0 }]);
    const survey = clusterSurvey(led(), undefined, NOW_MS);
    const stores = survey.stores.map((store) => ({ ...store, freeBytes: 1, reserveBytes: 2 }));
    const { findings } = diagnoseCluster({ ...survey, stores, alarms }, { cluster: 's1' });
    const full = findings.filter(({ id }) => id === 'disk-full');
    expect(full.map(({ commands }) => commands?.[0])).toEqual(stores.map(() => 'nokv space --cluster s1'));
    expect(full.at(-1)?.commands).toContain('nokv compact --cluster s1 --store 3');
  });

  it('prints the command of an alarm on one line, with the connection flags', () => {
    const alarms = alarmTexts(2, [{ kind: 'disk-full', regionId: 0, detail: '', ageMs: 0 }]);
    const survey = { ...clusterSurvey(led(), undefined, NOW_MS), alarms };
    const flags = { cluster: 's1', 'tls-ca': `/${'long/'.repeat(20)}ca.pem` };
    const lines = diagnosisLines(diagnoseCluster(survey, flags), false).map((line) => line.trim());
    expect(lines).toContain(`nokv stores drain 2 --cluster s1 --tls-ca ${flags['tls-ca']}`);
  });

  it('names the keys whose only store is down', () => {
    const statuses = statusesOf([leaderStatus(1, ['g', 'm'], [1])], undefined);
    expect(diagnoseCluster(clusterSurvey(statuses, undefined, NOW_MS), {}).findings[0]).toMatchObject({
      id: 'keys-unserved',
      evidence: ['from the first key to before g', 'from m to the last key'],
    });
  });

  it('repeats the files of the connection in its commands, and never the secret', () => {
    const flags = { cluster: '[::1]:1', 'tls-ca': 'my ca.pem', secret: 'hush' };
    const { findings } = diagnoseCluster(clusterSurvey(led({ applied: 900 }), undefined, NOW_MS), flags);
    expect(findings[0]?.commands).toEqual([
      `nokv regions explain 1 --cluster ${shellWord('[::1]:1')} --tls-ca ${shellWord('my ca.pem')}`,
    ]);
  });
});
