/** Passes the lines of the Raft core to the process's log, for `--raft-debug-log`. */

import type { Log } from '../../../base/env.js';
import { type RaftLogger, SILENT_LOGGER } from '../../../raft/core/index.js';

/** All lines get the level `debug`, so that they trigger no alert. The field `severity` has the core's own level. */
export function raftLoggerOf(log: Log | undefined, regionId: number): RaftLogger {
  if (log === undefined) return SILENT_LOGGER;
  const writer =
    (severity: keyof RaftLogger) =>
    (message: string): void => {
      log.write('debug', 'raft', { region: regionId, severity, message });
    };
  return {
    debug: writer('debug'),
    info: writer('info'),
    warning: writer('warning'),
    error: writer('error'),
    fatal: writer('fatal'),
  };
}
