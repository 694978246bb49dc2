import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { shellWord } from '../../../src/base/text/shell-word.js';
import { diagnosisLines } from '../../../src/cli/doctor/diagnosis-text.js';
import Doctor from '../../../src/commands/doctor.js';
import type * as Library from '../../../src/index.js';
import { type Diagnosis, errorOf } from '../../../src/tools/diagnose/checks/diagnosis.js';
import { diagnoseWorkdir } from '../../../src/tools/diagnose/checks/workdir-checks.js';
import { surveyWorkdir } from '../../../src/tools/diagnose/inspect/survey-workdir.js';
import { runInProcess } from '../support/in-process.js';
import { shellHome } from '../support/in-shell.js';
import { ROOT, runNode } from '../support/spawn.js';

const LIBRARY = join(ROOT, 'dist/index.js');
const { open } = (await import(LIBRARY)) as typeof Library;
const { home, run } = shellHome();
let count = 0;

/** Copies a workdir to a path that needs shell quoting. */
function workdir(from = join(ROOT, 'test/commands/inspect/testdata/workdir')): string {
  const path = join(home, `Ada's $data ${++count}`);
  cpSync(from, path, { recursive: true, filter: (file) => !file.includes('.socket') });
  return path;
}

const stamps = (path: string): unknown[] =>
  ['.', ...readdirSync(path, { recursive: true, encoding: 'utf8' })].map((name) => [
    name,
    statSync(join(path, name)).ctimeMs,
  ]);

/** Expects these findings, and that no file has changed. */
async function expectFindings(path: string, ids: string[], isQuick = false): Promise<Diagnosis> {
  const before = stamps(path);
  const diagnosis = diagnoseWorkdir(await surveyWorkdir(path, { isQuick }), isQuick);
  expect(diagnosis.findings.map(({ id }) => id)).toEqual(ids);
  expect(stamps(path)).toEqual(before);
  return diagnosis;
}

const commandsOf = ({ findings }: Diagnosis): string => findings.flatMap(({ commands }) => commands).join(' && ');

function changeFile(path: string, part: string, change: (bytes: Buffer) => void): void {
  const file = join(path, readdirSync(path).find((name) => name.includes(part)) ?? '');
  const bytes = readFileSync(file);
  change(bytes);
  writeFileSync(file, bytes);
}

describe('nokv doctor --workdir', () => {
  it('exits with status 0 for an intact workdir', async () => {
    const { status, stdout } = await run(`nokv doctor -w ${shellWord(workdir())}`);
    expect(stdout).toMatch(/stopped, standalone, .*all files checked\nbackup [^]*\n\nhealthy\n$/);
    expect(status).toBe(0);
  });

  it('does not take a restored workdir for a crashed one', async () => {
    await run(`nokv backup create -w ${shellWord(workdir())} --to plain-target`);
    await run('nokv backup restore --from plain-target --to unopened');
    expect((await run('nokv doctor -w unopened')).stdout).toMatch(/ stopped, [^]*\nhealthy\n$/);
  });

  it('shows the backups of a workdir, but not in its copy or in a restore', async () => {
    const path = workdir();
    const backupsOf = async (at: string) => diagnoseWorkdir(await surveyWorkdir(at)).backups;
    const none = {
      last_full_ms: null,
      log_lag_ms: null,
      notice: expect.stringContaining('recorded'),
    };
    const onTerminal = () => runInProcess(Doctor, ['-w', path], true);
    expect(await onTerminal()).toMatchObject({
      status: 0,
      stdout: expect.stringMatching(/No full backup is[^]* nokv backup create --workdir .+ --to \.\/backups\n/),
    });
    await run(`nokv backup create -w ${shellWord(path)} --to target`);
    expect(await backupsOf(path)).toMatchObject({ log_lag_ms: null, notice: null });
    const db = await open(path);
    await (await db.followBackup(join(home, 'target'))).checkpoint();
    await db.close();
    const after = await run(`nokv doctor -w ${shellWord(path)}`);
    expect((await onTerminal()).stdout).toMatch(/last full backup .* ago\n.*change log .* behind\n/);
    expect(after.stderr).toBe('');
    expect(after.stdout).toMatch(/checked\nbackup +last full backup .* ago\n.*change log .* behind\n\nhealthy\n$/);
    expect(await backupsOf(workdir(path))).toMatchObject(none);
    await run('nokv backup restore --from target --to restored');
    expect(await backupsOf(join(home, 'restored'))).toMatchObject(none);
    writeFileSync(join(path, 'changes/last-backup.json'), '{"timeMs":');
    expect(await backupsOf(path)).toMatchObject({ last_full_ms: null });
  });

  it('exits with status 6 for corruption, and its repair yields a healthy database', async () => {
    const path = workdir();
    mkdirSync(`${path}-repaired`);
    changeFile(path, '.sst', (bytes) => bytes.fill(255, 40, 50));
    expect((await expectFindings(path, [], true)).overview).toContain('rows not checked');
    const data = await expectFindings(path, ['damage']);
    const { status, stdout } = await run(`nokv doctor --json -w ${shellWord(path)}`);
    expect(JSON.parse(stdout)).toMatchObject({
      ok: false,
      error: { code: 'NOKV_CORRUPTION' },
      data,
    });
    expect(status).toBe(6);
    await run(commandsOf(data));
    await expectFindings(`${path}-repaired-2`, []);
  });

  it.each([false, true])('calls no table an orphan when CURRENT is lost; quick: %s', async (isQuick) => {
    const path = workdir();
    rmSync(join(path, 'CURRENT'));
    expect((await expectFindings(path, ['damage'], isQuick)).overview).toMatch(/^unreadable/);
  });

  it('offers no repair for a corrupt mode file, or for a node', async () => {
    const path = workdir();
    writeFileSync(join(path, 'MODE.json'), '{');
    expect((await expectFindings(path, ['damage'])).findings[0]?.advice).toContain('MODE.json');
    writeFileSync(join(path, 'MODE.json'), '{"mode":"cluster"}');
    changeFile(path, '.sst', (bytes) => bytes.fill(0));
    const diagnosis = await expectFindings(path, ['damage']);
    expect(diagnosis.findings[0]?.advice).toContain('--join');
    expect(commandsOf(diagnosis)).toMatch(/^nokv check [^&]*$/);
  });

  it('does not report a newer format as corruption', async () => {
    const path = workdir();
    changeFile(path, 'MANIFEST', (bytes) => {
      bytes.writeUInt16LE(999, 8);
      bytes.writeUInt32LE(crc32(bytes.subarray(0, 124)), 124);
    });
    expect(errorOf(await expectFindings(path, ['newer-format']))?.code).toBe('NOKV_FORMAT');
  });

  it('distinguishes a running database from a copy of it', async () => {
    const path = workdir();
    const db = await open(path);
    await db.settle();
    writeFileSync(join(path, '09999.sst'), 'being written');
    expect((await expectFindings(path, [])).overview).toContain(`open in pid ${process.pid}`);
    await expectFindings(workdir(path), ['live-copy', 'orphan-files']);
    await db.close();
  });

  it('reports a crash, but not for a process that it cannot see', async () => {
    const path = workdir();
    const program = `const db = await (await import(process.argv[1])).open(process.argv[2]);
      await db.put('a', 'b'); await db.settle(); process.kill(process.pid, 'SIGKILL')`;
    runNode(['--input-type=module', '-e', program, LIBRARY, path]);
    expect((await expectFindings(path, ['not-closed'])).is_healthy).toBe(true);
    const lock = JSON.parse(readFileSync(join(path, 'LOCK'), 'utf8')) as object;
    writeFileSync(join(path, 'LOCK'), JSON.stringify({ ...lock, host: 'far', bootId: 'other' }));
    await expectFindings(path, ['holder-unknown']);
    rmSync(join(path, 'LOCK'));
    await expectFindings(path, ['not-closed']);
  });

  it('finds a restore and a migration that did not finish', async () => {
    const empty = join(home, 'empty');
    mkdirSync(empty);
    await expect(surveyWorkdir(empty)).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
    writeFileSync(join(empty, 'RESTORING'), '');
    await expectFindings(empty, ['restore-unfinished']);
    const path = workdir();
    writeFileSync(
      join(path, 'MODE.json'),
      '{"mode":"preparing","cluster_id":"c","store_id":1,"region_id":1,"peer_id":101}',
    );
    const diagnosis = await expectFindings(path, ['migration-unfinished']);
    expect((await run(commandsOf(diagnosis))).stdout).toContain('nokv migrate init');
  });

  it('finds space that its suggested commands reclaim', async () => {
    const path = join(home, 'much garbage');
    const db = await open(path, { compression: 'none', autoCompaction: false });
    for (let round = 0; round < 2; round++) {
      for (let i = 0; i < 100; i++) await db.put(`k${i}`, new Uint8Array(round === 0 ? 60_000 : 10));
      await db.flush();
    }
    await db.settle();
    expect(commandsOf(await expectFindings(path, ['reclaimable-space']))).toMatch(/^nokv space/);
    await db.close();
    expect((await run(commandsOf(await expectFindings(path, ['reclaimable-space'])))).status).toBe(0);
    await expectFindings(path, []);
  });

  it('lists only the first foreign files, without their control characters', async () => {
    const path = workdir();
    for (let i = 0; i < 30; i++) writeFileSync(join(path, `\x1b[2J${i}`), '');
    const text = diagnosisLines(await expectFindings(path, ['foreign-files']), false).join('\n');
    expect(text).toContain('and 20 more');
    expect(text).not.toContain('\x1b');
  });

  it('finds a full disk', async () => {
    const diagnosis = diagnoseWorkdir({ ...(await surveyWorkdir(workdir())), freeBytes: 4096 });
    expect(diagnosis.findings).toMatchObject([{ id: 'disk-full' }]);
    expect((await run(commandsOf(diagnosis))).stdout).toContain('TOTAL ON DISK');
  });

  it.each(['', '-w a --expvar ""', '-w ""'])('refuses the flags "%s"', async (flags) => {
    expect((await run(`nokv doctor ${flags}`)).status).toBe(2);
  });
});
