/**
 * The operator of an application that logs its changes to a target. In each round, the application writes, restarts and
 * crashes, while its follower and its watch run or pause. Both then catch up, and the operator restores the log.
 */

import type { Prng } from '../../../../../base/prng.js';
import { pick, sample } from '../../../pick.js';
import type { SimRun } from '../../../run.js';
import { insist, TARGET } from '../backup-host.js';
import type { Application } from './application.js';
import type { TimelineAudit } from './audit.js';
import { type Consumer, Follower, Watcher } from './consumers.js';
import { Pruner } from './pruner.js';
import { ApplicationWriter } from './writer.js';

/** A seed has one round of each kind for this much of the plan's duration. */
const ROUNDS_EVERY_MS = 5000;
/** About the number of steps that a follower takes from its start to the end of its base backup. */
const BASE_STEPS = 120;

type Step = () => Promise<unknown>;

export class EmbeddedOperator {
  readonly #run: SimRun;
  readonly #app: Application;
  readonly #audit: TimelineAudit;
  readonly #random: Prng;
  readonly #writer: ApplicationWriter;
  readonly #follower: Follower;
  readonly #pruner: Pruner;
  #watcher: Watcher;

  constructor(run: SimRun, app: Application, audit: TimelineAudit) {
    this.#run = run;
    this.#app = app;
    this.#audit = audit;
    this.#random = run.world.random('operator');
    this.#writer = new ApplicationWriter(run, app);
    this.#follower = new Follower(run, app);
    this.#watcher = new Watcher(run, app);
    this.#pruner = new Pruner(run, app, audit);
  }

  /** Runs all rounds, and closes the database. @throws Violation */
  async run(): Promise<void> {
    const app = this.#app;
    await this.#writer.batches();
    await app.crashDuring(BASE_STEPS, () => this.#follower.catchUp());
    await this.#catchUp();
    const rounds: Step[] = [
      () => this.#work([this.#follower, this.#watcher]),
      () => this.#load(),
      () => this.#redeploy(),
      () => this.#pause(this.#random.below(app.retentionMs / 2)),
      () => this.#pause(app.retentionMs + this.#random.below(2 * app.retentionMs)),
    ];
    for (let ms = 0; ms < this.#run.plan.stormMs; ms += ROUNDS_EVERY_MS) {
      for (const round of sample(this.#random, rounds)) {
        await round();
        await this.#catchUp();
        if (this.#random.chance(1, 2)) await this.#endStretch();
      }
      await this.#audit.restoreAny(app.machine.disk);
    }
    await this.#endStretch();
    await app.closeAll();
  }

  /** Takes a full backup while the follower runs, so that the replay check can compare the log before it. */
  async #endStretch(): Promise<void> {
    const { program, db } = await this.#app.instance();
    await this.#app.call(program, 'backup', (env) => insist(env, () => db.backup(TARGET)));
  }

  /** Takes a few random steps. The given consumers start again after each of them. */
  async #work(consumers: readonly Consumer[], count = 3 + this.#random.below(4)): Promise<void> {
    const [app, writer, random] = [this.#app, this.#writer, this.#random];
    const crashable: Step[] = [
      () => writer.batches(),
      () => writer.ingest(),
      () => this.#restart(),
      () => this.#maintain(),
      () => this.#pruner.prune(),
    ];
    const steps: Step[] = [
      ...crashable,
      () => writer.failedWrite(),
      () => app.crashDuring(pick(random, 10, 60), pick(random, ...crashable)),
      () => app.crashDuring(60, () => writer.ingest()),
      () => app.slowSyncs.during(pick(random, ...crashable)),
      () => this.#crashDuringRecovery(),
      async () => app.crash((await app.instance()).program),
    ];
    for (let i = 0; i < count; i++) {
      await pick(random, ...steps)();
      for (const consumer of consumers) await consumer.start();
    }
  }

  /**
   * Takes a full backup and then ingests on a slow disk, as a program does for a bulk load. No later backup hides a
   * fault of the log.
   */
  async #load(): Promise<void> {
    const [app, random] = [this.#app, this.#random];
    const ingest = (): Promise<void> => app.slowSyncs.during(() => this.#writer.ingest());
    await this.#follower.start();
    await this.#backUp();
    for (let left = 1 + random.below(3); left > 0; left--) {
      await (random.chance(1, 4) ? app.crashDuring(60, ingest) : ingest());
    }
  }

  /**
   * Restores, follows and stops in quick succession. The log must go on without a new base, unless the restore has left
   * out writes.
   */
  async #redeploy(): Promise<void> {
    const [app, follower, random] = [this.#app, this.#follower, this.#random];
    await this.#watcher.stop();
    await app.instance();
    await follower.catchUp();
    for (let left = 2 + random.below(2); left > 0; left--) {
      const ending = pick(random, 'close', 'close', 'kill', 'rewind');
      if (ending !== 'close') await follower.catchUp();
      await this.#writer.batches();
      if (ending === 'kill') await this.#run.pass(random.below(1500));
      else await app.closeAll();
      await app.replaceWorkdir(ending === 'rewind' ? follower.checkpointMs : 'latest');
      // After an orderly close, the next process must find every write.
      if (ending === 'close') app.timeline.expectNoLoss();
      else app.timeline.notePowerLoss();
      // A backup with writes that a power loss has taken back may lie beyond the end of the log.
      if (ending === 'rewind' || app.timeline.losses > 0) follower.allowNewBase();
      if (random.chance(1, 3)) await this.#writer.batches();
      await follower.start();
    }
    // The tokens of a watch do not outlast a restore.
    this.#watcher = new Watcher(this.#run, app);
  }

  /** Stops the follower for at least `ms`. The watch mostly stops too, because it would keep the history alive. */
  async #pause(ms: number): Promise<void> {
    const [app, random] = [this.#app, this.#random];
    const running = random.chance(1, 5) ? [this.#watcher] : [];
    const isQuiet = random.chance(1, 2);
    const work = (): Promise<void> => this.#work(running, isQuiet ? 0 : random.below(4));
    await this.#follower.stop();
    if (running.length === 0) await this.#watcher.stop();
    await work();
    this.#run.world.note(`the pause lasts ${ms} ms`);
    await this.#run.pass(ms);
    await work();
    // No later WAL record reveals an ingest that is the last write of the pause.
    if (random.chance(2, 3)) await this.#writer.ingest();
    if (random.chance(1, 4)) await this.#restart();
    if (random.chance(1, 4)) await this.#resumeDuringIngest();
    if (random.chance(2, 3)) return;
    await app.crashDuring(BASE_STEPS, () => this.#follower.catchUp());
    await app.instance();
    await this.#audit.restoreLatest(app.machine.disk);
  }

  async #resumeDuringIngest(): Promise<void> {
    const instance = await this.#app.instance();
    const consumer = pick<Consumer>(this.#random, this.#follower, this.#watcher);
    await this.#writer.ingest({ meanwhile: () => consumer.resumeIn(instance) });
  }

  /** Closes one process or all of them. The next ones may differ in `multiProcess`. */
  async #restart(): Promise<void> {
    const app = this.#app;
    const instance = await app.instance();
    if (this.#random.chance(1, 2)) {
      await app.close(instance);
    } else {
      await app.closeAll();
      if (this.#random.chance(1, 2)) app.isShared = !app.isShared;
    }
    await app.instance();
  }

  /** The first restart leaves an empty WAL segment, which only the change history needs. */
  async #crashDuringRecovery(): Promise<void> {
    const app = this.#app;
    await this.#restart();
    app.crash((await app.instance()).program);
    await app.crashDuring(30, () => app.instance());
  }

  async #maintain(): Promise<void> {
    const call = pick(this.#random, 'flush', 'compact', 'backup');
    if (call === 'backup') return this.#backUp();
    const { program, db } = await this.#app.instance();
    await this.#app.call(program, call, () => db[call]());
  }

  async #backUp(): Promise<void> {
    const app = this.#app;
    const { program, db } = await app.instance();
    await app.call(program, 'backup', (env) => insist(env, () => db.backup(TARGET)));
    await app.instance();
    await this.#audit.restoreLatest(app.machine.disk);
  }

  /** Lets both consumers catch up without faults, sometimes before any further write, and restores the checkpoint. */
  async #catchUp(): Promise<void> {
    const [follower, watcher, random] = [this.#follower, this.#watcher, this.#random];
    const restore = async (): Promise<void> => {
      await follower.catchUp();
      await this.#audit.restoreCheckpoint(this.#app.machine.disk, follower.checkpointMs);
    };
    const steps: Step[] = [restore, () => watcher.catchUp(), () => watcher.advance(() => this.#writer.batches())];
    for (const step of sample(random, steps)) await step();
  }
}
