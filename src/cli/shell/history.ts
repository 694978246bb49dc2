/**
 * The shell's history file, readable only by its owner. It omits the values of `put` and lines that start with a space.
 * Read and write errors are ignored, because the shell works without a history.
 */

import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { shellCommand } from './help.js';
import { wordsOf } from './words.js';

const LINES_MAX = 1000;

/**
 * Returns undefined for a user without a home directory, such as a user id in a container that the passwd file does not
 * list.
 */
function defaultPath(): string | undefined {
  try {
    return join(homedir(), '.nokv_history');
  } catch {
    return undefined;
  }
}

export class ShellHistory {
  readonly #path: string | undefined;

  /** An empty `path` disables the history, and undefined selects ~/.nokv_history. */
  constructor(path: string | undefined) {
    this.#path = path === '' ? undefined : (path ?? defaultPath());
  }

  /** Returns the lines newest first, as node:readline expects them. */
  read(): string[] {
    if (this.#path === undefined) return [];
    try {
      const lines = readFileSync(this.#path, 'utf8').split('\n').filter(Boolean);
      const kept = lines.slice(-LINES_MAX);
      if (lines.length > 2 * LINES_MAX) {
        writeFileSync(this.#path, `${kept.join('\n')}\n`, { mode: 0o600 });
      }
      return kept.reverse();
    } catch {
      return [];
    }
  }

  add(line: string): void {
    const kept = withoutSecrets(line);
    if (this.#path === undefined || kept === undefined) return;
    try {
      // Append, because several shells may share the file.
      appendFileSync(this.#path, `${kept}\n`, { mode: 0o600 });
    } catch {
      // The history is best effort.
    }
  }
}

/** Returns the part of `line` that may be saved, or undefined if none may. */
export function withoutSecrets(line: string): string | undefined {
  if (/^\s|^$/.test(line)) return undefined;
  const [command, , value] = wordsOf(line);
  const isPut = command !== undefined && shellCommand(command.text)?.name === 'put';
  return isPut && value !== undefined ? line.slice(0, value.start).trimEnd() : line;
}
