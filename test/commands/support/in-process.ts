/**
 * Runs a command from the sources in this process, and captures its output. in-thread.ts runs the built command line.
 */

import { vi } from 'vitest';
import { ROOT } from './spawn.js';

export interface Answer {
  status: number;
  stdout: string;
  stderr: string;
}

export interface Runnable {
  run(argv: string[], root: string): Promise<unknown>;
}

/** With `isTerminal`, the command sees a terminal on standard output. */
export async function runInProcess(command: Runnable, argv: string[], isTerminal = false): Promise<Answer> {
  const written = { stdout: '', stderr: '' };
  const capture = (name: 'stdout' | 'stderr'): void => {
    vi.spyOn(process[name], 'write').mockImplementation(((text: string, done?: (error?: Error) => void) => {
      written[name] += text;
      done?.();
      return true;
    }) as typeof process.stdout.write);
    vi.spyOn(console, name === 'stdout' ? 'log' : 'error').mockImplementation((text: string) => {
      written[name] += `${text}\n`;
    });
  };
  capture('stdout');
  capture('stderr');
  const { isTTY } = process.stdout;
  const listeners = process.stdout.listeners('error') as (() => void)[];
  process.stdout.isTTY = isTerminal;
  process.exitCode = undefined;
  try {
    await command.run(argv, ROOT);
    return { status: process.exitCode ?? 0, ...written };
  } finally {
    process.exitCode = undefined;
    process.stdout.isTTY = isTTY;
    // Each command adds a listener, as it expects to be the only one in its process. exitOnStdoutError is added only
    // once.
    for (const added of process.stdout.listeners('error') as (() => void)[]) {
      if (!listeners.includes(added) && added.name !== 'exitOnStdoutError') process.stdout.off('error', added);
    }
    vi.restoreAllMocks();
  }
}
