/** Runs one step of the tour, and afterwards ends its processes and closes its databases. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { open } from 'nokv';
import { killAll } from '../../lib/children.mjs';
import { PROGRAM } from '../../lib/nokv.mjs';
import { OPTIONS } from './rows.mjs';

/** @typedef {{ name: string, isShort?: boolean, run: (tools: StepTools) => Promise<void> }} Step */

/** Only ends a step that hangs. */
const STEP_TIMEOUT_MS = 600_000;
const POLL_MS = 10;

/** A process of Node, with the text of both of its outputs. */
class Program {
  output = '';
  #child;
  #hasEnded = false;

  constructor(args) {
    this.#child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream.setEncoding('utf8').on('data', (text) => (this.output += text));
    }
    /** Resolves to the exit status, once the output is complete. */
    this.ended = once(this.#child, 'close').then(([status]) => {
      this.#hasEnded = true;
      return status;
    });
  }

  /** Polls until `check` returns a truthy value, and resolves to it. Rejects if the process ends first. */
  async until(check) {
    for (;;) {
      const result = check();
      if (result) return result;
      assert(!this.#hasEnded, `The process has ended: ${this.output}`);
      await sleep(POLL_MS);
    }
  }

  async kill() {
    await killAll([this.#child]);
    await this.ended;
  }
}

class StepTools {
  cleanups = [];

  open = async (workdir, options) => {
    const db = await open(workdir, { ...OPTIONS, ...options });
    this.cleanups.push(() => db.close());
    return db;
  };

  start = (...args) => {
    const program = new Program(args);
    this.cleanups.push(() => program.kill());
    return program;
  };

  /** Runs a command, which must succeed and print a match of `expected`. */
  nokv = async (line, expected = /^/) => {
    const command = this.start(PROGRAM, ...line.split(' '));
    const status = await command.ended;
    assert(
      status === 0 && expected.test(command.output),
      `nokv ${line} has the status ${status}, and printed: ${command.output}`,
    );
  };
}

/** Rejects with the first error of the step or its cleanups. @param {Step} step */
export async function runStep(step) {
  const tools = new StepTools();
  const errors = [];
  const keep = (error) => errors.push(error);
  const timeout = sleep(STEP_TIMEOUT_MS, undefined, { ref: false }).then(() => assert.fail('The step hangs'));
  await Promise.race([step.run(tools), timeout]).catch(keep);
  while (tools.cleanups.length > 0) await tools.cleanups.pop()().catch(keep);
  if (errors.length > 0) throw errors[0];
}
