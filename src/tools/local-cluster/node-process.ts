/**
 * The process of one node of a playground, as the files in the node's folder record it (playground.ts has the layout).
 *
 * The system may have given a recorded pid to an unrelated process. So a process gets a signal only on proof that it is
 * the node, and a pid file is removed only on proof that the node has ended. The start time of the process proves
 * either. Where the system reports none, as on Windows, the evidence is the lock of the workdir, and the log, which the
 * node has open for its whole life.
 */

import { IoError } from '../../base/errors.js';
import { OWNER_ONLY } from '../../base/files/file-access.js';
import { lockOfPid } from '../../env/lock/held-by-pid.js';
import { createNodeEnv } from '../../env/node-env.js';
import {
  type KnownProcess,
  pathSeenFrom,
  processState,
  signalProcess,
  startDetached,
} from '../../env/node-processes.js';
import { HAS_SIGNALS, isOpenInAnyProcess } from '../../env/platform/processes.js';
import { readText, removeText, writeText } from './text-file.js';

const { fs } = createNodeEnv();

export interface NodePlace {
  readonly name: string;
  readonly workdir: string;
}

export class NodeProcess {
  readonly name: string;
  readonly #home: string;
  readonly #workdir: string;
  readonly #known: KnownProcess;

  private constructor(home: string, { name, workdir }: NodePlace, known: KnownProcess) {
    this.name = name;
    this.#home = home;
    this.#workdir = pathSeenFrom(home, workdir);
    this.#known = known;
  }

  /** Returns the recorded process of a node, or undefined if the node was stopped or never started. */
  static find(home: string, node: NodePlace): NodeProcess | undefined {
    const text = readText(fs.join(home, node.name, 'pid'));
    if (text === undefined) return undefined;
    const [pid, start = ''] = text.trim().split(' ');
    return new NodeProcess(home, node, { pid: Number(pid), start });
  }

  /** Runs this program with `args` as the node `name`. The caller must hold the lock of the home folder. */
  static start(home: string, name: string, args: readonly string[]): void {
    const stopFile = fs.join(home, name, 'stop');
    fs.makeDirectory(fs.join(home, name), OWNER_ONLY);
    removeText(stopFile);
    const { pid, start } = startDetached(args, fs.join(home, name, 'log'), home, stopFile);
    writeText(fs.join(home, name, 'pid'), `${pid} ${start}\n`);
  }

  get pid(): number {
    return this.#known.pid;
  }

  get pidFile(): string {
    return this.#file('pid');
  }

  /**
   * True if the pid alone shows that the process is gone. `hasEnded` may be true a moment earlier, while the node
   * exits.
   */
  isGone(): boolean {
    return processState(this.#known) === 'ended';
  }

  hasEnded(): boolean {
    const state = processState(this.#known);
    if (state !== 'unverified') return state === 'ended';
    const isLogOpen = isOpenInAnyProcess(this.#file('log'));
    if (isLogOpen === true) return false;
    // The lock counts although the log is closed, because the user may have replaced the log.
    const lock = lockOfPid(this.#workdir, this.pid);
    return isLogOpen === false ? lock !== 'held' : lock === 'not-held';
  }

  /** Asks the node to close its workdir and exit. `answers` tells whether the node answers at its address. */
  async requestStop(answers: () => Promise<boolean>): Promise<void> {
    if (this.isGone()) return;
    if (HAS_SIGNALS && (await this.#isNode(answers))) {
      signalProcess(this.#known, 'SIGTERM');
      return;
    }
    try {
      writeText(this.#file('stop'), '');
    } catch (error) {
      // On a full disk, `kill` must still get its turn.
      if (!(error instanceof IoError)) throw error;
    }
  }

  /** Kills the process if it is proven to be the node. */
  async kill(answers: () => Promise<boolean>): Promise<void> {
    if (await this.#isNode(answers)) signalProcess(this.#known, 'SIGKILL');
  }

  /** Marks the node as stopped. The caller must have seen `hasEnded`. */
  forget(): void {
    removeText(this.pidFile);
  }

  async #isNode(answers: () => Promise<boolean>): Promise<boolean> {
    const state = processState(this.#known);
    if (state !== 'unverified') return state === 'running';
    const lock = lockOfPid(this.#workdir, this.pid);
    if (lock !== 'named') return lock === 'held';
    // Only the holder of the lock can answer. The holder may change during the request, so the lock is read again.
    return (await answers()) && lockOfPid(this.#workdir, this.pid) === 'named';
  }

  #file(file: string): string {
    return fs.join(this.#home, this.name, file);
  }
}
