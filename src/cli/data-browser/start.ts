/** Starts the data browser of `nokv ui` on a workdir or a cluster. */

import { createNodeEnv } from '../../env/node-env.js';
import { openOnDesktop } from '../../env/node-processes.js';
import { type RowPlace, workdirOf } from '../../tools/row-store/open-rows.js';
import { clusterOverview, workdirOverview } from './data/overview.js';
import { openClusterTarget, type Target } from './data/target.js';
import { WorkdirTarget } from './data/workdir-target.js';
import { WorkdirTree } from './data/workdir-tree.js';
import { UiServer } from './server/ui-server.js';

export interface BrowserOptions extends RowPlace {
  /** 0 picks a free port. */
  readonly port: number;
  readonly write: boolean;
  /** The options file with which an edit opens a workdir. */
  readonly options?: string | undefined;
}

export interface RunningBrowser {
  readonly link: string;
  readonly port: number;
  readonly target: Target;
  /** Opens the page in the user's browser, if this process has a desktop. */
  launch(): void;
  stop(): Promise<void>;
}

/** @throws (rejects) the errors of `open` and `connect`; IoError if it cannot listen */
export async function startBrowser(options: BrowserOptions): Promise<RunningBrowser> {
  const env = createNodeEnv();
  const isCluster = options.cluster !== undefined;
  const target = isCluster
    ? await openClusterTarget(options)
    : await WorkdirTarget.open(env, workdirOf(options), options.options);
  try {
    const overview = isCluster ? await clusterOverview(options) : workdirOverview(target.name, env.keys?.encryptionKey);
    const tree = isCluster ? undefined : new WorkdirTree(env.fs, target.name);
    const browsed = { target, overview, tree, mayWrite: options.write };
    const server = await UiServer.start(env.clock, browsed, options.port);
    return {
      link: server.link,
      port: server.port,
      target,
      launch: () => openOnDesktop(() => server.launchLink()),
      stop: () => server.close().finally(() => target.close()),
    };
  } catch (error) {
    await target.close();
    throw error;
  }
}
