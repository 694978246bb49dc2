import { integer, option, string } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';
import { accessArguments, type AccessFlags } from '../../base/text/access-arguments.js';
import { shellWord } from '../../base/text/shell-word.js';
import { formatDuration } from '../../base/text/units.js';
import { type CopyDisplay, CopyingCommand } from '../../cli/command/copying-command.js';
import { homeFlag, PD_COUNTS } from '../../cli/flags/cluster-flags.js';
import { copyWaitFlag, workdirFlag } from '../../cli/flags/common-flags.js';
import { inGroup, toggle } from '../../cli/flags/flag-builders.js';
import { credentialFlags, recoverFlag } from '../../cli/flags/migrate-flags.js';
import type { Migrated, RunOptions } from '../../tools/migrate/run.js';

export default class MigrateRun extends CopyingCommand<typeof MigrateRun> {
  static override summary = 'Run all steps of a migration to a replicated cluster.';
  static override description =
    'The command checks the workdir, converts it in place into the first replica, serves it, and adds a replica on every other ' +
    'node while clients keep working. If it is interrupted, run it again. Without --nodes, the other nodes are local processes, as ' +
    'with `nokv cluster up`. See docs/operations/migration.md.';
  // oclif cannot render two flags that exclude the same third one.
  static override usage = 'migrate run --workdir DIR [FLAGS]';
  static override examples = [
    '<%= config.bin %> migrate run --workdir ./data --detach',
    '<%= config.bin %> migrate run --workdir ./data --addr 10.0.0.1:20160 --nodes 10.0.0.2:20160,10.0.0.3:20160 --secret-file nokv.secret',
    '<%= config.bin %> migrate run --workdir ./data --addr 10.0.0.1:20160 --nodes 10.0.0.2:20160,10.0.0.3:20160 ' +
      '--pd-nodes 10.0.0.4:20270 --secret-file nokv.secret',
  ];
  static override flags = {
    workdir: workdirFlag,
    'dry-run': toggle({
      description: 'run the checks and show the steps, but change nothing',
      env: 'NOKV_DRY_RUN',
    }),
    recover: recoverFlag,
    wait: copyWaitFlag,
    home: homeFlag,
    'let-everybody-in': toggle({
      description:
        'without a secret or TLS, serve other users and allow a non-loopback --addr; anyone who reaches a port controls all data',
      env: 'NOKV_LET_EVERYBODY_IN',
    }),
    ...inGroup('LOCAL CLUSTER', {
      replicas: integer({
        description: 'number of stores in the local cluster, including this workdir',
        env: 'NOKV_MIGRATE_REPLICAS',
        default: 3,
        min: 1,
        max: 9,
      }),
      pd: option({
        description:
          'number of PD members; with PD, regions split as they grow and are balanced across stores (default none)',
        env: 'NOKV_PD_COUNT',
        options: PD_COUNTS,
        exclusive: ['nodes'],
      })(),
      detach: toggle({
        char: 'd',
        description: 'exit when the cluster is ready, and leave it running',
        env: 'NOKV_DETACH',
        exclusive: ['nodes'],
      }),
    }),
    ...inGroup('REMOTE CLUSTER', {
      nodes: string({
        description: 'addresses of empty nodes started with `nokv serve --join` (default none)',
        env: 'NOKV_MIGRATE_NODES',
        helpValue: 'HOST:PORT[,...]',
      }),
      'pd-nodes': string({
        description:
          'addresses of a new PD, which the nodes also name with --pd; regions then split and spread (default none)',
        env: 'NOKV_MIGRATE_PD_NODES',
        helpValue: 'HOST:PORT[,...]',
        dependsOn: ['nodes'],
      }),
      addr: string({
        description: 'address on which this machine serves the workdir, which other nodes also connect to',
        env: 'NOKV_LISTEN_ADDR',
        helpValue: 'HOST:PORT',
        default: '127.0.0.1:20160',
      }),
    }),
    ...credentialFlags,
  };

  override async run(): Promise<Migrated | object | undefined> {
    const { flags, signal } = this;
    const { bin } = this.config;
    const { runHere, runOnto, dryRun } = await import('../../tools/migrate/run.js');
    const options: RunOptions = {
      ...flags,
      recovers: flags.recover,
      allowEverybody: flags['let-everybody-in'],
      waitMs: flags.wait,
      pdNodes: listOf(flags['pd-nodes']),
      signal,
      onStep: (step) => this.note(step),
    };
    const nodes = listOf(flags.nodes) ?? [];
    if (nodes.length === 0) refuseSecret(flags);
    if (nodes.length === 0 && this.isGiven('addr')) {
      throw new NokvError(
        'NOKV_INVALID',
        'Cannot use --addr for a cluster on this machine, which chooses its own ports',
        {
          hint: 'Leave out --addr, or migrate to running nodes with --nodes',
        },
      );
    }
    const isPrivate = nodes.length === 0 && !flags['let-everybody-in'];
    const { exposureWarning } = await import('../../tools/local-cluster/open-file.js');
    const warning = isPrivate ? await exposureWarning() : undefined;
    if (warning !== undefined) this.caution(warning);
    if (flags['dry-run']) {
      const steps = await dryRun(options, flags.addr, nodes, flags.replicas, flags.home);
      for (const step of steps) this.log(step);
      return { workdir: flags.workdir, steps };
    }
    if (nodes.length > 0) {
      const { migrated, node } = await this.#migrate(options, (shown) => runOnto(shown, flags.addr, nodes));
      const [first] = migrated.stores;
      const place = `--workdir ${shellWord(migrated.workdir)} --store ${first?.store_id} --addr ${flags.addr}`;
      const pd = options.pdNodes === undefined ? '' : ` --pd ${shellWord(options.pdNodes.join(','))}`;
      const open = flags['let-everybody-in'] ? ' --let-everybody-in' : '';
      const keyFile = flags['encryption-key-file'];
      const key = keyFile === undefined ? '' : ` --encryption-key-file ${shellWord(keyFile)}`;
      const start = `${bin} serve ${place}${pd}${accessArguments(flags)}${key}${open}`;
      return this.#serveUntilSignal(migrated, start, () => node.stop());
    }
    const { migrated, cluster } = await this.#migrate(options, (shown) =>
      runHere(shown, flags.home, flags.replicas, Number(flags.pd ?? 0)),
    );
    const home = `--home ${shellWord(cluster.home)}`;
    if (flags.detach) {
      await this.#show(migrated, `${bin} cluster start ${home}`, `${bin} cluster stop ${home}`);
      failWhenMissing(migrated);
      return migrated;
    }
    return this.#serveUntilSignal(migrated, `${bin} cluster start ${home}`, async () => {
      await cluster.stop(undefined, STOP_MS);
    });
  }

  /** Runs the steps with a progress line. */
  #migrate<R>(options: RunOptions, run: (options: RunOptions) => Promise<R>): Promise<R> {
    const begun: string[] = [];
    const done: string[] = [];
    const work = ({ show, onProgress }: CopyDisplay): Promise<R> => {
      const onStep = (step: string): void => {
        begun.push(step);
        show(step);
        options.onStep(step);
      };
      show('checking the workdir and the nodes');
      return run({ ...options, onStep, onStepDone: (step) => done.push(step), onProgress });
    };
    const leftBehind = (): string => this.#leftBehind(begun, done);
    // From the first step on, the process may be converting or serving the workdir, and must close it in order.
    return this.whileCopying('Migrating', work, leftBehind, () => begun.length > 0);
  }

  /**
   * Describes the state after an interruption. The first step converts the workdir, and the second one starts to serve
   * it.
   */
  #leftBehind(begun: readonly string[], done: readonly string[]): string {
    const again = 'Run the same command again to continue';
    if (begun.length === 0) return `This run has not changed the workdir. ${again}.`;
    const { bin } = this.config;
    const { nodes, home, workdir } = this.flags;
    const finished = done.length === 0 ? 'The conversion of the workdir is incomplete.' : `Done: ${done.join('; ')}.`;
    if (begun.length === 1) {
      return `${finished} ${again}, or undo it: ${bin} migrate rollback --workdir ${shellWord(workdir)}`;
    }
    if (nodes !== undefined) {
      return `${finished} The workdir is no longer served, so an unfinished copy will start over. ${again}.`;
    }
    const stop = `${bin} cluster stop --home ${shellWord(home)}`;
    return `${finished} The nodes keep running, and finish a copy that has begun. ${again}, or stop them: ${stop}`;
  }

  /** Prints the result and keeps serving until SIGINT or SIGTERM. */
  async #serveUntilSignal(migrated: Migrated, start: string, stop: () => Promise<void>): Promise<undefined> {
    this.reloadOnHangup();
    await this.#show(migrated, start, 'Ctrl-C');
    if (this.jsonEnabled()) await this.jsonLine({ event: 'ready', ...migrated });
    await this.output.flush();
    await this.keepAlive(this.interrupted());
    this.note('stopping');
    await stop();
    failWhenMissing(migrated);
    if (this.jsonEnabled()) await this.jsonLine({ end: true });
    return undefined;
  }

  async #show({ stores, steps, missing }: Migrated, start: string, end: string): Promise<void> {
    if (this.jsonEnabled()) return;
    const { bin } = this.config;
    for (const { step, elapsed_ms: ms } of steps) {
      await this.output.line(`${formatDuration(ms).padStart(8)}  ${step}`);
    }
    await this.output.line('');
    for (const { store_id: store, addr } of stores) await this.output.line(`  store ${store}  ${addr}`);
    for (const { store_id: store, reason } of missing) {
      await this.output.line(`  store ${store}  has no copy: ${reason}`);
    }
    const [first] = stores;
    await this.output.line('');
    await this.output.line(
      `  connect  import { connect } from 'nokv/client'; await connect('${first?.addr}'${connectOptions(this.flags)})`,
    );
    await this.output.line(`  look     ${bin} regions --cluster ${first?.addr}${accessArguments(this.flags)}`);
    await this.output.line(`  start    ${start}`);
    await this.output.line(`  stop     ${end}`);
  }
}

const STOP_MS = 10_000;

const listOf = (text: string | undefined): string[] | undefined => text?.split(',').map((one) => one.trim());

/**
 * The nodes of a local cluster run without a secret, so the migration would fail after it has converted the workdir.
 */
function refuseSecret(flags: AccessFlags & { readonly secret: string | undefined }): void {
  if ((flags.secret ?? flags['secret-file']) === undefined) return;
  throw new NokvError('NOKV_INVALID', 'Cannot use a secret for a cluster on this machine', {
    hint: 'Omit --secret, --secret-file and their variables, or migrate to running nodes with --nodes',
  });
}

/** Returns the options of the printed `connect` call. */
function connectOptions(flags: AccessFlags): string {
  const file = flags['secret-file'];
  const pems = (['ca', 'cert', 'key'] as const).flatMap((name) => {
    const path = flags[`tls-${name}`];
    return path === undefined ? [] : [`${name}: fs.readFileSync(${JSON.stringify(path)}, 'utf8')`];
  });
  const options = [
    ...(file === undefined ? [] : [`secretFile: ${JSON.stringify(file)}`]),
    ...(pems.length === 0 ? [] : [`tls: { ${pems.join(', ')} }`]),
  ];
  return options.length === 0 ? '' : `, { ${options.join(', ')} }`;
}

/** @throws NokvError NOKV_UNHEALTHY if a store did not get its replica */
function failWhenMissing({ missing }: Migrated): void {
  if (missing.length === 0) return;
  const stores = missing.map(({ store_id: store }) => store).join(', ');
  throw new NokvError('NOKV_UNHEALTHY', `Not every node has its replica: store ${stores}`, {
    hint: 'Fix the reported problem, then run the same command again or use "nokv migrate expand"',
  });
}
