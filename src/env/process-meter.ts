/** Measures this process's time, memory, CPU use and written bytes, for the benchmark harness. */

import { type Dirent, readFileSync, readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { allocatedBytesOf } from './platform/processes.js';

export class ProcessMeter {
  /** Monotonic, fractional milliseconds. */
  nowMs(): number {
    return performance.now();
  }

  /** Resolves in a later turn of the event loop. */
  nextTurn(): Promise<void> {
    return new Promise((resolve) => {
      setImmediate(resolve);
    });
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      setTimeout(resolve, delayMs);
    });
  }

  residentBytes(): number {
    return process.memoryUsage.rss();
  }

  /** User and system time of all threads, milliseconds. */
  cpuMs(): number {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000;
  }

  /**
   * Returns Linux's counts of the bytes dirtied in the page cache (by writes and memory maps) and of the bytes passed
   * to write calls, or null elsewhere. Only their growth shows which of them reflects disk writes.
   */
  bytesWritten(): { readonly dirtied: number; readonly called: number } | null {
    let text: string;
    try {
      text = readFileSync('/proc/self/io', 'latin1');
    } catch {
      return null;
    }
    return { dirtied: numberAfter(text, 'write_bytes'), called: numberAfter(text, 'wchar') };
  }

  /** Bytes allocated to the files under a directory; 0 when it is not there. */
  diskBytes(directory: string): number {
    let bytes = 0;
    for (const entry of entriesOf(directory)) {
      const path = join(directory, entry.name);
      bytes += entry.isDirectory() ? this.diskBytes(path) : allocatedBytes(path);
    }
    return bytes;
  }

  /** Removes a directory, if it exists. */
  removeDirectory(directory: string): void {
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  }
}

function entriesOf(directory: string): Dirent[] {
  try {
    return readdirSync(directory, { withFileTypes: true });
  } catch {
    return [];
  }
}

/** Files come and go while a database works: one that has gone counts as nothing. */
function allocatedBytes(path: string): number {
  const stat = statSync(path, { throwIfNoEntry: false });
  return stat === undefined ? 0 : allocatedBytesOf(stat);
}

function numberAfter(text: string, label: string): number {
  const match = new RegExp(`^${label}: (\\d+)$`, 'm').exec(text);
  return match === null ? 0 : Number(match[1]);
}
