/** Prunes the application's target by age from one of its processes, and restores the start of the period. */

import { withTarget } from '../../../../../backup/target/target.js';
import type { SimRun } from '../../../run.js';
import { insist, TARGET } from '../backup-host.js';
import { RetentionAudit } from '../retention-audit.js';
import type { Application } from './application.js';
import type { TimelineAudit } from './audit.js';

export class Pruner {
  readonly #app: Application;
  readonly #audit: TimelineAudit;
  readonly #retention: RetentionAudit;

  constructor(run: SimRun, app: Application, audit: TimelineAudit) {
    this.#app = app;
    this.#audit = audit;
    this.#retention = new RetentionAudit(run, TARGET);
  }

  /** @throws Violation */
  async prune(): Promise<void> {
    const [app, retention] = [this.#app, this.#retention];
    const { program } = await app.instance();
    const timeMs = await app.call(program, 'a prune', async (env) => {
      await insist(env, () => withTarget(env, TARGET, {}, (store) => retention.prune(env, store)));
      return retention.oldestKeptMs;
    });
    await app.instance();
    if (timeMs !== undefined) await this.#audit.restoreAt(app.machine.disk, timeMs);
  }
}
