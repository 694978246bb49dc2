/**
 * The log of a process, on standard error. It uses a blocking write, so that the lines before a crash are not lost. A
 * line that cannot be written, because the pipe is closed or full, is dropped and counted: logging never fails its
 * caller.
 */

import { writeSync } from 'node:fs';
import type { Log, LogFields, LogLevel } from '../base/env.js';
import { isLogged, logLine } from '../base/text/log-line.js';

const STANDARD_ERROR = 2;

export interface NodeLogOptions {
  /** Lines below this level are discarded. Default 'info'. */
  readonly level?: LogLevel;
  /** Takes one line, newline included; may throw. Default: standard error. */
  readonly write?: (line: string) => void;
  /** Wall time in milliseconds. Default Date.now. */
  readonly nowMs?: () => number;
}

export class NodeLog implements Log {
  readonly level: LogLevel;
  readonly #write: (line: string) => void;
  readonly #nowMs: () => number;
  /** Lines lost since the last one that was written; reported by the next. */
  #dropped = 0;

  constructor(options: NodeLogOptions = {}) {
    this.level = options.level ?? 'info';
    this.#write = options.write ?? writeStandardError;
    this.#nowMs = options.nowMs ?? Date.now;
  }

  write(level: LogLevel, event: string, fields?: LogFields): void {
    if (!isLogged(level, this.level)) return;
    try {
      this.#write(this.#format(level, event, fields));
      this.#dropped = 0;
    } catch {
      this.#dropped++;
    }
  }

  #format(level: LogLevel, event: string, fields: LogFields | undefined): string {
    const all = this.#dropped > 0 ? { droppedLines: this.#dropped, ...fields } : fields;
    return logLine(new Date(this.#nowMs()).toISOString(), level, event, all);
  }
}

function writeStandardError(line: string): void {
  writeSync(STANDARD_ERROR, line);
}
