/**
 * The format of all logs: one JSON object per line.
 *
 *   {"time":"2024-05-01T12:00:00.000Z","level":"info","event":"flush-end","table":17}
 */

import type { LogFields, LogLevel } from '../env.js';
import { harmlessJson } from './harmless-text.js';

/** The levels, from the least to the most severe. */
export const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const satisfies readonly LogLevel[];

/** True if a log with the given threshold keeps a line of this level. */
export function isLogged(level: LogLevel, threshold: LogLevel): boolean {
  return LOG_LEVELS.indexOf(level) >= LOG_LEVELS.indexOf(threshold);
}

/** Returns a line with its newline. A field named time, level or event gets a leading underscore. */
export function logLine(time: string, level: LogLevel, event: string, fields?: LogFields): string {
  const line: Record<string, unknown> = { time, level, event };
  for (const [name, value] of Object.entries(fields ?? {})) {
    line[Object.hasOwn(line, name) ? `_${name}` : name] = value;
  }
  return `${harmlessJson(JSON.stringify(line))}\n`;
}
