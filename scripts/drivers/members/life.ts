/** One process of members.mjs, as the driver controls it. It gets one command at a time. */

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type Run, Violation } from '../chaos/run.js';
import type { Command, Journal, Plan, Status } from './workload.js';

/** Without this limit, the young generation grows for minutes, which looks like a leak. */
const NODE_FLAGS = ['--max-semi-space-size=4'];

const running = new Set<ChildProcess>();
// A stopped process would not notice that the driver has gone.
process.on('exit', () => running.forEach((child) => child.kill('SIGKILL')));

export class Life {
  readonly plan: Plan;
  /** Resolves when the process has opened the database. */
  readonly ready: Promise<unknown>;
  readonly child: ChildProcess;

  constructor(run: Run, program: string, plan: Plan) {
    this.plan = plan;
    const child = fork(program, [JSON.stringify(plan)], {
      execArgv: NODE_FLAGS,
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    });
    this.child = child;
    running.add(child);
    let stderr = '';
    child.stderr!.setEncoding('utf8').on('data', (text: string) => {
      stderr += text;
      run.note(`life ${plan.life}: ${text.trimEnd()}`);
    });
    child.on('close', () => {
      if (running.delete(child)) run.fail(new Violation(`life ${plan.life} ended by itself:\n${stderr.slice(-3000)}`));
    });
    this.ready = once(child, 'message');
  }

  async ask(command: Command): Promise<Status> {
    this.child.send(command);
    return (await once(this.child, 'message'))[0] as Status;
  }

  async kill(): Promise<void> {
    running.delete(this.child);
    this.child.kill('SIGKILL');
    await once(this.child, 'close');
  }

  /** Call it only after the process has ended. */
  journal(): Journal {
    return JSON.parse(readFileSync(this.plan.journalPath, 'utf8')) as Journal;
  }
}
