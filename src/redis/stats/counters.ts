/** What the gateway counts; INFO, the metrics server and `nokv stats --expvar` show it. */

import type { DurationMetrics } from '../../base/time/duration-histogram.js';
import type { CommandTable } from '../command-table.js';

/** The maximum number of distinct error codes that are counted, which bounds the size of the map. */
const ERROR_CODES_MAX = 128;

export class GatewayCounters {
  commands = 0;
  errors = 0;
  connectionsAccepted = 0;
  connectionsRefused = 0;
  bytesIn = 0;
  bytesOut = 0;
  slowCommands = 0;
  authFailures = 0;
  /** The commands that users were denied, by what they lacked. */
  denials = { command: 0, key: 0, channel: 0 };
  evictedKeys = 0;
  /** Commands in the last second that was measured. */
  commandsPerSecond = 0;
  /** Error counts by the first word of the error: ERR, WRONGTYPE ... */
  readonly errorsByCode = new Map<string, number>();

  countError(text: string, times = 1): void {
    this.errors += times;
    const space = text.indexOf(' ');
    const code = space < 0 ? text : text.slice(0, space);
    const count = this.errorsByCode.get(code);
    if (count !== undefined) this.errorsByCode.set(code, count + times);
    else if (this.errorsByCode.size < ERROR_CODES_MAX) this.errorsByCode.set(code, times);
  }

  /** CONFIG RESETSTAT. */
  reset(): void {
    this.commands = 0;
    this.errors = 0;
    this.connectionsAccepted = 0;
    this.connectionsRefused = 0;
    this.bytesIn = 0;
    this.bytesOut = 0;
    this.slowCommands = 0;
    this.authFailures = 0;
    this.denials = { command: 0, key: 0, channel: 0 };
    this.evictedKeys = 0;
    this.errorsByCode.clear();
  }
}

/** The `redis` object of the stats: docs/reference/stats.md. */
export function gatewayStats(
  counters: GatewayCounters,
  table: CommandTable,
  connectionsActive: number,
  expiredKeys: number,
  limit: { readonly usedBytes: number; readonly bytesMax: number } | undefined,
): Readonly<Record<string, unknown>> {
  const perOperation: Record<string, number> = {};
  const latency: Record<string, DurationMetrics> = {};
  for (const { name, calls, latency: times } of table.entries) {
    if (calls === 0) continue;
    perOperation[name.replaceAll('-', '_')] = calls;
    latency[name] = times.figures();
  }
  return {
    commands_total: counters.commands,
    errors_total: counters.errors,
    connections_active: connectionsActive,
    connections_accepted: counters.connectionsAccepted,
    connections_refused: counters.connectionsRefused,
    commands_per_operation: perOperation,
    commands_per_second: counters.commandsPerSecond,
    bytes_in: counters.bytesIn,
    bytes_out: counters.bytesOut,
    slow_commands: counters.slowCommands,
    expired_keys: expiredKeys,
    auth_failures: counters.authFailures,
    latency,
    ...(limit && {
      maxmemory: {
        limit_bytes: limit.bytesMax,
        used_bytes: limit.usedBytes,
        evicted_keys: counters.evictedKeys,
      },
    }),
  };
}
