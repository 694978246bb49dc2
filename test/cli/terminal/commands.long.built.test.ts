/**
 * Runs every command of the manifest on a real pseudo-terminal. A command is either instant on large data, or has work
 * that lasts, during which it must show progress, obey Ctrl-C, and leave the terminal alone. A report must have the
 * same text in a pipe. cases.ts says how each command runs.
 */

import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { afterAll, beforeAll, beforeEach, describe, expect, it, type TestContext, vi } from 'vitest';
import { startSmallCluster } from '../../commands/support/small-cluster.js';
import { nokvAsync, outputOf, ROOT, type Variables } from '../../commands/support/spawn.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { IS_FULL } from '../../support/depth.js';
import { freePort, reserveClusterPorts } from '../../support/ports.js';
import { hasLinux, hasProgram } from '../../support/requires.js';
import * as cases from './cases.js';
import { type Mode, Session } from './session.js';
import { buildStage, LARGE_BYTES } from './stage.js';

/** The promise of docs/reference/cli.md. */
const REACTION_MS = 2000;
/** At this rate, reading the large data takes ten seconds or more. */
const SLOW_DISK = { SLOW_WORLD_RATE: String(LARGE_BYTES / 10) };
const SILENT_PEER = { SLOW_WORLD_PATIENT: '1' };
/** A command that was going to draw, to flood or to be suspended has done so after this time. */
const OBSERVED_MS = 800;
/** On a busy machine, a command can take half a minute to start a local cluster. */
const CLUSTER_START_MS = 120_000;
const MODES: readonly Mode[] = ['foreground', 'background', 'sizeless'];
const SPINNER = /^[⠀-⣿] /;
/** Durations, times and the free space of the disk change between two runs. */
const CHANGING =
  /\b[\d.,]+ (?:[mu]?s|m)\b(?: \d+ s\b)?|\d{4}-\d\d-\d\dT[\d:.]+Z|[\d.]+ [KMGT]iB free|free [\d.]+ [KMGT]iB/g;
/** PD extends its bound of timestamps every few seconds, which advances this column of `pd members`. */
const APPLIED_INDEX = /(?<= leader \d+ )[\d,]+(?= healthy)/g;

/** Returns the text of a session without its line breaks, its directory, and the figures that change between runs. */
function factsOf(session: Session): string {
  return session.screen
    .replaceAll(/\s+/g, ' ')
    .replaceAll(/run-\w{6}/g, 'DIR')
    .replaceAll(CHANGING, 'N')
    .replaceAll(APPLIED_INDEX, 'N')
    .trim();
}

/**
 * The commands that end by themselves share one mechanism for their progress. At the short depth, they therefore take
 * turns in the modes other than the foreground.
 */
function modesOf(one: cases.LastingCase, index: number): readonly Mode[] {
  return MODES.filter((_, at) => IS_FULL || one.stops !== undefined || at === 0 || at === index % 3);
}

const manifest = JSON.parse(readFileSync(join(ROOT, 'oclif.manifest.json'), 'utf8')) as {
  commands: Record<string, { flags: Record<string, unknown> }>;
};
const COMMANDS = Object.entries(manifest.commands).map(([id, { flags }]) => ({
  name: id.replaceAll(':', ' '),
  flags: Object.keys(flags),
}));

function listOf<T extends cases.Case>(table: Readonly<Record<string, T | readonly T[]>>, more = '') {
  return Object.entries(table).flatMap(([name, some]) =>
    ([some].flat() as T[]).map((one) => ({ ...one, name, args: `${name} ${one.args} ${more}`.trim() })),
  );
}

it('has a case for every command, and for no other', () => {
  const { INSTANT, LASTING, ON_SUSPENDED_NODE, ON_OTHER_PEER, ON_CLUSTER, PEER_ARGS } = cases;
  const local = Object.keys({ ...INSTANT, ...LASTING, ...ON_SUSPENDED_NODE });
  // The run against the silent peer is generated. A command that has a workdir instead of a cluster needs a case for
  // that too.
  const isCovered = ({ name, flags }: (typeof COMMANDS)[number]): boolean =>
    local.includes(name) ||
    (flags.includes('cluster') && (!flags.includes('workdir') || cases.NEED_CLUSTER.includes(name)));
  expect(COMMANDS.filter((one) => !isCovered(one)).map(({ name }) => name)).toEqual([]);
  const listed = [...local, ...Object.keys({ ...ON_OTHER_PEER, ...ON_CLUSTER, ...PEER_ARGS })];
  expect(COMMANDS.map(({ name }) => name)).toEqual(expect.arrayContaining(listed));
});

describe.runIf(hasLinux('/proc') && hasProgram('script'))('on a terminal', async () => {
  const base = suiteDirectory();
  reserveClusterPorts();
  const peer = createServer((socket) => socket.on('error', () => undefined).resume());
  const shared: Record<string, string> = { SLOW_WORLD_DATA: base };

  beforeAll(async () => {
    await buildStage(base);
    await once(peer.listen(await freePort(), '127.0.0.1'), 'listening');
    shared['PEER'] = `127.0.0.1:${(peer.address() as AddressInfo).port}`;
  });
  afterAll(() => void peer.close());

  async function runAll(lines: readonly string[] = [], cwd: string): Promise<void> {
    for (const line of lines) outputOf(await nokvAsync(line.split(' '), {}, cwd));
  }

  /** Prepares a directory for the case, and returns the function that starts the command there. */
  async function prepare(one: cases.Case, { onTestFinished }: TestContext) {
    const cwd = mkdtempSync(join(base, 'run-'));
    onTestFinished(() => rmSync(cwd, { recursive: true, force: true, maxRetries: 3 }));
    mkdirSync(join(cwd, 'tmp'));
    for (const name of one.copies ?? []) cpSync(join(base, name), join(cwd, name), { recursive: true });
    if (one.args.includes('--home home')) {
      onTestFinished(async () => {
        await nokvAsync(['cluster', 'down', '--yes', '--home', 'home'], {}, cwd);
      });
    }
    await runAll(one.before, cwd);
    const known = [...readdirSync(cwd), '.probe'];
    const ADDRESS = `127.0.0.1:${await freePort()}`;
    const start = (mode: Mode, variables: Variables = {}): Session => {
      const session = new Session(one.args, mode, cwd, { ...shared, ADDRESS, ...variables });
      onTestFinished(() => session.kill());
      return session;
    };
    return { cwd, known, start };
  }

  /**
   * The terminal must have its modes, a visible cursor, line wrapping and its main screen, and must show no rest of a
   * status line.
   */
  function expectRestored(session: Session): void {
    expect(session.hasSameModes, 'the modes of the terminal').toBe(true);
    for (const [set, reset] of [
      ['?25l', '?25h'],
      ['?7l', '?7h'],
      ['?1049h', '?1049l'],
    ] as const) {
      expect(session.output.lastIndexOf(set), set).toBeLessThanOrEqual(session.output.lastIndexOf(reset));
    }
    expect(session.screen.split('\n').filter((line) => SPINNER.test(line))).toEqual([]);
  }

  /** Waits until the work is under way, and checks what the command does to the terminal meanwhile. */
  async function observe(session: Session, one: cases.LastingCase, mode: Mode): Promise<void> {
    if (mode === 'background' && one.isInteractive === true) session.type('\n');
    await session.until('a handler of SIGINT', () => session.isListening || session.isSuspended);
    if (mode !== 'foreground' || one.shows.test('')) await setTimeout(OBSERVED_MS);
    if (mode !== 'foreground' && one.isInteractive !== true) {
      expect(session.isSuspended, 'suspended').toBe(false);
      expect(session.output).not.toContain('\x1b');
      if (mode === 'background') session.type('\n');
    }
    const timeout = one.startsCluster === true ? CLUSTER_START_MS : undefined;
    if (mode !== 'sizeless' || one.stops !== undefined) await session.shows(one.shows, timeout);
    if (mode === 'background') await session.until('the foreground', () => session.isInForeground);
    expect(session.status, session.screen).toBeUndefined();
    if (one.isInteractive !== true) expect(session.hasSameModes, 'the modes meanwhile').toBe(true);
  }

  async function interrupt(session: Session, one: cases.LastingCase): Promise<void> {
    const tookMs = await session.interrupt(one.thenKeys);
    const { screen } = session;
    expect(session.status, screen).toBe(one.stops === undefined ? 130 : 0);
    expect(tookMs, screen).toBeLessThan(REACTION_MS);
    expectRestored(session);
    const errors = screen.slice(screen.lastIndexOf('Error: ')).split('\n');
    const own = [...session.drawn.filter((line) => SPINNER.test(line)), ...errors];
    expect(own.filter((line) => line.length > session.width)).toEqual([]);
    if (one.stops !== undefined) return expect(screen).toMatch(one.stops);
    expect(screen).toMatch(/Error: Interrupted.*\[NOKV_INTERRUPTED\]\n {2}hint: /s);
    // The general hint does not say what is done.
    expect(screen).not.toContain('hint: Run the command again\n');
  }

  async function expectNothingHalfWritten(one: cases.LastingCase, cwd: string, known: string[]) {
    const names = readdirSync(cwd).filter((name) => ![...known, ...(one.leaves ?? [])].includes(name));
    const all = readdirSync(cwd, { recursive: true, encoding: 'utf8' });
    const unfinished = all.filter((name) => /^(tmp|out)\/|\.partial$|^[^/]+\/LOCK$/.test(name));
    expect([...names, ...unfinished]).toEqual([]);
    await runAll(one.after, cwd);
  }

  async function check(one: cases.LastingCase, mode: Mode, slowness: Variables, context: TestContext) {
    const { cwd, known, start } = await prepare(one, context);
    const session = start(mode, slowness);
    await observe(session, one, mode);
    await interrupt(session, one);
    await expectNothingHalfWritten(one, cwd, known);
  }

  async function runToEnd(one: cases.Case, mode: Mode, context: TestContext, variables?: Variables): Promise<Session> {
    const session = (await prepare(one, context)).start(mode, variables);
    await session.ended();
    expect(session.status, session.screen).toBe(0);
    return session;
  }

  /** Progress is left out, because a pipe gets it as lines that stay. */
  async function expectSameReport(one: cases.Case, context: TestContext): Promise<void> {
    const factsIn = async (mode: Mode) => factsOf(await runToEnd(one, mode, context, { NOKV_QUIET: '1' }));
    const shown = await factsIn('foreground');
    expect(shown).toMatch(/\w/);
    expect(await factsIn('piped')).toBe(shown);
  }

  describe.concurrent('a pipe gets the same report:', () => {
    for (const one of listOf(cases.REPORTS)) it(one.args, (context) => expectSameReport(one, context));
  });

  describe.concurrent('an instant command reads little of large data, and prints the same to a pipe:', () => {
    for (const one of listOf(cases.INSTANT)) {
      it(one.args, async (context) => {
        const session = await runToEnd(one, 'foreground', context);
        expect(session.bytesRead).toBeLessThan(LARGE_BYTES / 20);
        expectRestored(session);
        if ((one.copies ?? one.before) !== undefined || cases.NOT_COMPARED.includes(one.name)) return;
        expect(factsOf(await runToEnd(one, 'piped', context))).toBe(factsOf(session));
      });
    }
  });

  describe.concurrent('work that lasts:', () => {
    for (const [i, one] of listOf(cases.LASTING).entries()) {
      for (const mode of modesOf(one, i)) {
        // Two local clusters that start at the same time would choose the same ports.
        it(`${one.args}, ${mode}`, { concurrent: !one.args.includes('--home home') }, (context) =>
          check(one, mode, one.stops ? {} : SLOW_DISK, context),
        );
      }
    }
  });

  describe.concurrent('a peer that never answers:', () => {
    const generated = COMMANDS.filter(({ flags }) => flags.includes('cluster')).map(({ name }): cases.LastingCase => ({
      args: `${name} ${cases.PEER_ARGS[name] ?? ''} --cluster $PEER`,
      shows: SPINNER,
      leaves: ['to'],
      ...cases.PEER_EXCEPTIONS[name],
    }));
    // These commands share one mechanism, so the short depth tries the other modes with every eighth of them.
    for (const [i, one] of [...generated, ...listOf(cases.ON_OTHER_PEER)].entries()) {
      for (const mode of IS_FULL || i % 8 === 0 ? MODES : MODES.slice(0, 1)) {
        it(`${one.args}, ${mode}`, (context) => check(one, mode, SILENT_PEER, context));
      }
    }
  });

  describe.concurrent('a suspended node of a local cluster:', () => {
    for (const one of listOf(cases.ON_SUSPENDED_NODE)) {
      for (const mode of IS_FULL ? MODES : MODES.slice(0, 1)) {
        it(`${one.args}, ${mode}`, async (context) => {
          const { cwd, start } = await prepare(one, context);
          const pid = Number.parseInt(readFileSync(join(cwd, 'home/node-1/pid'), 'latin1'));
          process.kill(pid, 'SIGSTOP');
          context.onTestFinished(() => void process.kill(pid, 'SIGCONT'));
          const session = start(mode, SILENT_PEER);
          await observe(session, one, mode);
          await interrupt(session, one);
        });
      }
    }
  });

  const cluster = await startSmallCluster();

  describe('a pipe gets the same report on a cluster:', () => {
    for (const one of listOf(cases.CLUSTER_REPORTS, `--cluster ${cluster.address}`)) {
      // The cluster may apply an entry between the two runs, but a difference of the texts persists.
      it(one.args.replace(cluster.address, '$CLUSTER'), { retry: 5 }, (context) => expectSameReport(one, context));
    }
  });

  describe('work in a cluster:', () => {
    const all = listOf(cases.ON_CLUSTER, `--cluster $CLUSTER`);

    beforeAll(async () => {
      shared['CLUSTER'] = cluster.address;
      const rows = readFileSync(join(base, 'rows.jsonl'), 'latin1').split('\n', 8000);
      writeFileSync(join(base, 'some.jsonl'), rows.join('\n'));
      await runAll([`import some.jsonl --cluster ${cluster.address}`], base);
      shared['EARLIER'] = new Date().toISOString();
      const changed = rows.map((row) => row.replace('"value":"', '"value":"new'));
      writeFileSync(join(base, 'changed.jsonl'), changed.join('\n'));
      await runAll([`import changed.jsonl --cluster ${cluster.address}`], base);
    });

    describe.concurrent('it answers:', () => {
      for (const [i, one] of all.entries()) {
        for (const mode of modesOf(one, i)) it(`${one.args}, ${mode}`, (context) => check(one, mode, {}, context));
      }
    });

    it.for(all)('it hangs in the middle: $args', async (one, context) => {
      const { cwd, known, start } = await prepare(one, context);
      const session = start('foreground');
      await observe(session, one, 'foreground');
      cluster.signal('SIGSTOP');
      context.onTestFinished(() => cluster.signal('SIGCONT'));
      await setTimeout(OBSERVED_MS);
      if (one.needsClusterToStop === true) {
        session.type('\x03');
        await session.shows(/Stopping; press Ctrl-C again/);
        expect(await session.interrupt()).toBeLessThan(REACTION_MS);
        expect(session.status).toBe(130);
        return expectRestored(session);
      }
      await interrupt(session, one);
      await expectNothingHalfWritten(one, cwd, known);
    });
  });

  const slowCluster = await startSmallCluster(LARGE_BYTES / 500);

  describe('work of a slow store:', () => {
    beforeAll(async () => {
      const rows = readFileSync(join(base, 'rows.jsonl'), 'latin1').split('\n', 8000);
      writeFileSync(join(base, 'slow.jsonl'), rows.join('\n'));
      await runAll([`import slow.jsonl --cluster ${slowCluster.address}`], base);
    });

    // If a command was interrupted between two polls, the store stays busy with its compaction until the lease ends.
    const isIdle = (): boolean =>
      slowCluster
        .storeLog()
        .match(/manual compaction \w+/g)
        ?.at(-1) !== 'manual compaction started';
    beforeEach(() => vi.waitUntil(isIdle, 120_000).then(() => undefined));

    for (const one of listOf(cases.ON_SLOW_STORE)) {
      const onStore = { ...one, args: `${one.args} --cluster $SLOW_CLUSTER` };
      const variables = { SLOW_CLUSTER: slowCluster.address };
      for (const mode of MODES) it(`${onStore.args}, ${mode}`, (context) => check(onStore, mode, variables, context));

      it(`${onStore.args}, which hangs in the middle`, async (context) => {
        const session = (await prepare(onStore, context)).start('foreground', variables);
        await observe(session, onStore, 'foreground');
        slowCluster.signal('SIGSTOP');
        context.onTestFinished(() => slowCluster.signal('SIGCONT'));
        await interrupt(session, onStore);
      });
    }
  });

  describe.concurrent('a question:', () => {
    it.for([
      ['Ctrl-C', '\x03', 130],
      ['Ctrl-D', '\x04', 2],
    ] as const)('%s declines it', async ([, key, status], context) => {
      const one = { args: 'del --prefix k00000 -w db', copies: ['db'] };
      const { cwd, start } = await prepare(one, context);
      const session = start('foreground');
      await session.shows(/\[y\/N\]/);
      // The status line must not replace the question while the user thinks.
      await setTimeout(OBSERVED_MS);
      expect(session.screen).toMatch(/\[y\/N\] $/);
      session.type(key);
      await session.ended();
      expect(session.status, session.screen).toBe(status);
      expectRestored(session);
      await runAll(['get k000001 -w db'], cwd);
    });
  });
});
