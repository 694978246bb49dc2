/**
 * The log of a `nokv serve` or `nokv pd` process. It follows the cluster's log level while one is set, and the
 * process's own flag otherwise.
 */

import type { Env, Log, LogLevel } from '../../base/env.js';
import { isLogged } from '../../base/text/log-line.js';
import type { ClusterRecord } from '../../cluster/rpc/messages/cluster-record.js';
import { logLevelOf } from '../../cluster/rpc/messages/steering.js';
import { createNodeEnv, type LogOptions } from '../../env/node-env.js';
import { NodeLog } from '../../env/node-log.js';

export class SteeredLogs {
  readonly #options: LogOptions;
  readonly #output: Log;
  #node: { readonly record: ClusterRecord } | undefined;

  /** `output` must accept every level. */
  constructor(options: LogOptions, output: Log = new NodeLog({ level: 'debug' })) {
    this.#options = options;
    this.#output = output;
  }

  /** Follows the record of a node from now on. Until the node has opened its workdir, only the flag applies. */
  follow(node: { readonly record: ClusterRecord }): void {
    this.#node = node;
  }

  /** Returns a log that has the level `usual` if neither the cluster nor the flag sets one. */
  logWithDefault(usual: LogLevel): Log {
    return this.#filtered(() => logLevelOf(this.#node?.record.steering) ?? this.#options.logLevel ?? usual);
  }

  /**
   * The log for audit events, if they have no file of their own. It follows only the flag, because a change of the
   * cluster's level could otherwise hide all later changes.
   */
  get auditLog(): Log {
    return this.#filtered(() => this.#options.logLevel ?? 'info');
  }

  /** Creates the Env of the node. Its worker threads pass on every line, because the level may change later. */
  createEnv(): Env {
    const env = createNodeEnv({ log: this.logWithDefault('info'), logLevel: 'debug' });
    return { ...env, raftDebugLog: this.#options.raftDebugLog === true ? this.#output : undefined };
  }

  #filtered(thresholdOf: () => LogLevel): Log {
    return {
      write: (level, event, fields) => {
        if (isLogged(level, thresholdOf())) this.#output.write(level, event, fields);
      },
    };
  }
}
