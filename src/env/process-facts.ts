/** Information about this process, for the metrics server and the Redis gateway's INFO command. */
// The library uses only a part of this file. With named imports, rollup would warn every application about the unused
// ones.
import * as os from 'node:os';
import { findSecrets, type FoundSecret, hideSecrets } from '../base/text/secrets.js';
import { availableMemory } from './node-host.js';

export interface MemoryMetrics {
  /** The resident set size of the process in bytes. */
  readonly rss: number;
  readonly heapTotal: number;
  readonly heapUsed: number;
  /** Outside the heap: buffers, shared memory. */
  readonly external: number;
  readonly arrayBuffers: number;
}

/** Program and arguments; what an argument keeps secret is left out. */
export function commandLine(argv: readonly string[] = process.argv): readonly string[] {
  return hideSecrets(argv);
}

/** Returns the secrets in the arguments and variables of this process. */
export function findProcessSecrets(): readonly FoundSecret[] {
  return findSecrets(process.argv, process.env);
}

export function hostName(): string {
  return os.hostname();
}

export function memoryMetrics(): MemoryMetrics {
  return process.memoryUsage();
}

/** The used share of the heap, plus the share of all memory that buffers take. */
export function usedMemoryShare(): number {
  const heap = process.getBuiltinModule('node:v8').getHeapStatistics();
  return heap.used_heap_size / heap.heap_size_limit + heap.external_memory / availableMemory();
}

/** Processor time of the whole process so far, seconds. */
export function processorMetrics(): {
  readonly userSeconds: number;
  readonly systemSeconds: number;
} {
  const { user, system } = process.cpuUsage();
  return { userSeconds: user / 1e6, systemSeconds: system / 1e6 };
}

/** Returns the process statistics that the metrics endpoint exports. */
export function processMetrics(): {
  readonly cpuSeconds: number;
  readonly residentBytes: number;
  /** The start time in Unix seconds. */
  readonly startSeconds: number;
} {
  const { userSeconds, systemSeconds } = processorMetrics();
  return {
    cpuSeconds: userSeconds + systemSeconds,
    residentBytes: process.memoryUsage.rss(),
    startSeconds: performance.timeOrigin / 1000,
  };
}

export interface PlatformFacts {
  /** "linux 6.1.0 x64". */
  readonly os: string;
  readonly nodeVersion: string;
}

export function platformFacts(): PlatformFacts {
  return { os: `${os.platform()} ${os.release()} ${process.arch}`, nodeVersion: process.version };
}

/** Such as "node v26.15.1 linux x64". */
export const runtimeText = (): string => `node ${process.version} ${process.platform} ${process.arch}`;
