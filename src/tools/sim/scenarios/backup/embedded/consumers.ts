/**
 * The two consumers of the application's change history: the backup follower, and a watch that resumes from its token.
 * Each may lose its position only if that position is older than the retention, or if a power loss has taken back
 * writes.
 */

import type { BackupFollower } from '../../../../../backup/log/follow-database.js';
import { hasCode } from '../../../../../base/errors.js';
import { mayBlock } from '../../../env/worker-thread.js';
import type { SimRun } from '../../../run.js';
import { Violation } from '../../../violation.js';
import { decodeValue } from '../../../workloads/values.js';
import { TARGET } from '../backup-host.js';
import { STEP_MS_MAX } from '../restores.js';
import { type Application, type Instance, isAlive } from './application.js';
import { changeText } from './timeline.js';

/** All methods throw Violation. */
export interface Consumer {
  /** Starts the consumer unless it is running. */
  start(): Promise<void>;
  /** Like `start`, in a given process. A write may be in progress. */
  resumeIn(instance: Instance): Promise<void>;
  /** Starts the consumer, and waits until it has every write so far, or until its process dies. */
  catchUp(): Promise<void>;
  stop(): Promise<void>;
}

/** Returns a function that tells whether the database may have dropped the position that is current now. */
function expiryOfPosition({ machine, timeline, retentionMs }: Application): () => boolean {
  const [endMs, { losses }] = [machine.nowMs + retentionMs, timeline];
  return () => machine.nowMs >= endMs || timeline.losses > losses;
}

export class Follower implements Consumer {
  /** The latest time that `checkpoint` has returned. */
  checkpointMs = 0;
  readonly #run: SimRun;
  readonly #app: Application;
  readonly #link: boolean;
  readonly #handles: BackupFollower[] = [];
  #running: (Instance & { readonly handle: BackupFollower }) | undefined;
  #mayNeedBase = (): boolean => true;
  /** The gaps and full backups of all handles at the last checkpoint. */
  #restarts = 0;

  constructor(run: SimRun, app: Application) {
    this.#run = run;
    this.#app = app;
    this.#link = run.world.random('follower').chance(1, 2);
  }

  async start(): Promise<void> {
    await this.resumeIn(await this.#app.instance());
  }

  async resumeIn(instance: Instance): Promise<void> {
    if (this.#running !== undefined && isAlive(this.#running)) return;
    const handle = await this.#app.call(instance.program, 'followBackup', () =>
      instance.db.followBackup(TARGET, { link: this.#link }),
    );
    this.#running = handle && { handle, ...instance };
    if (handle !== undefined) this.#handles.push(handle);
  }

  async catchUp(): Promise<void> {
    await this.start();
    if (this.#running === undefined) return;
    const { program, handle } = this.#running;
    const expiry = expiryOfPosition(this.#app);
    const timeMs = await this.#app.call(program, 'a checkpoint', () => handle.checkpoint());
    if (timeMs === undefined) return;
    const restarts = this.#handles
      .map((one) => one.stats())
      .reduce((sum, { gaps, fullBackups }) => sum + gaps + fullBackups, 0);
    if (restarts > this.#restarts) {
      if (!this.#mayNeedBase()) {
        throw new Violation('history-kept', 'the follower has begun from a new base without need');
      }
      this.#run.counts.backups++;
    }
    this.#restarts = restarts;
    this.#mayNeedBase = expiry;
    this.checkpointMs = timeMs;
  }

  /** Lets the next checkpoint come from a new base. */
  allowNewBase(): void {
    this.#mayNeedBase = () => true;
  }

  async stop(): Promise<void> {
    if (this.#running === undefined) return;
    const { program, handle } = this.#running;
    this.#running = undefined;
    await this.#app.call(program, 'the stop of the follower', () => handle.stop());
  }
}

export class Watcher implements Consumer {
  readonly #run: SimRun;
  readonly #app: Application;
  #running: (Instance & { readonly watch: ReturnType<Instance['db']['watch']> }) | undefined;
  #token: string | undefined;
  /** The changes before the first token, followed by those that were delivered since. */
  #changes: string[] = [];
  #mayBeGone = (): boolean => false;
  /** The error that has ended the watch. `start` judges it, when the effect of a power loss is known. */
  #gone: string | undefined;

  constructor(run: SimRun, app: Application) {
    this.#run = run;
    this.#app = app;
  }

  async start(): Promise<void> {
    const app = this.#app;
    const instance = await app.instance();
    if (this.#isRunning) return;
    if (this.#gone !== undefined) {
      if (!this.#mayBeGone()) throw new Violation('history-kept', `a watch has ended without need: ${this.#gone}`);
      this.#run.counts.lostWatches++;
      this.#gone = this.#token = undefined;
    }
    if (this.#token === undefined) {
      this.#changes = [...app.timeline.changes];
      this.#mayBeGone = expiryOfPosition(app);
    }
    await this.#open(instance);
  }

  async resumeIn(instance: Instance): Promise<void> {
    if (!this.#isRunning && this.#gone === undefined) await this.#open(instance);
  }

  async #open(instance: Instance): Promise<void> {
    this.#app.start(instance.program, `a watch after ${this.#token ?? 'now'}`, () => this.#watch(instance));
    await this.#run.pass(0);
  }

  async catchUp(): Promise<void> {
    do {
      await this.start();
      const { changes } = this.#app.timeline;
      await this.#run.pass(STEP_MS_MAX, () => !this.#isRunning || this.#changes.at(-1) === changes.at(-1));
      if (this.#isRunning) this.#mustHave(changes);
    } while (this.#gone !== undefined);
  }

  async stop(): Promise<void> {
    if (this.#running === undefined) return;
    const { program, watch } = this.#running;
    this.#running = undefined;
    await this.#app.call(program, 'the end of the watch', () => watch.return());
  }

  get #isRunning(): boolean {
    return this.#running !== undefined && isAlive(this.#running) && this.#gone === undefined;
  }

  /**
   * Calls `write`, which must make a change, and catches up. The token is then as young as that change. @throws
   * Violation
   */
  async advance(write: () => Promise<void>): Promise<void> {
    await this.#app.instance();
    const expiry = expiryOfPosition(this.#app);
    await write();
    await this.catchUp();
    this.#mayBeGone = expiry;
  }

  #mustHave(changes: readonly string[]): void {
    const index = [...changes, undefined].findIndex((change, i) => change !== this.#changes[i]);
    if (index < 0) return;
    const [found = 'nothing', wanted = 'nothing'] = [this.#changes[index], changes[index]];
    throw new Violation('watch', `a watch has delivered ${found} instead of ${wanted}`);
  }

  async #watch(instance: Instance): Promise<void> {
    try {
      const start = this.#token === undefined ? {} : { after: this.#token };
      const watch = mayBlock(() => instance.db.watch(start));
      if (!isAlive(instance)) return;
      this.#running = { watch, ...instance };
      this.#token ??= mayBlock(() => watch.token);
      for await (const change of watch) {
        if (!isAlive(instance)) return;
        if (change.type === 'deleteRange') throw new Violation('watch', 'no range was deleted');
        const value = change.type === 'put' ? decodeValue(change.value) : undefined;
        this.#changes.push(changeText(new TextDecoder().decode(change.key), value));
        this.#token = change.token;
        this.#run.counts.changes++;
      }
    } catch (error) {
      if (!hasCode(error, 'NOKV_HISTORY_GONE') || !isAlive(instance)) throw error;
      this.#gone = String(error);
    }
  }
}
