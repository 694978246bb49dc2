import { integer } from '@oclif/core/flags';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { configFlag, scopeFlag } from '../../cli/flags/cluster-flags.js';
import { optionalWorkdirFlag } from '../../cli/flags/common-flags.js';
import type { Report } from '../../cluster/config/topology-parse.js';

type Initialized = ({ store_id: number } | { pd_member: number }) & {
  workdir: string;
  members: readonly number[];
};

export default class ConfigCatalog extends InspectingCommand<typeof ConfigCatalog> {
  static override summary = 'Initialize the workdir of a store or PD member without starting it.';
  static override description =
    'The command writes the region catalog of one node. `nokv serve` or `nokv pd` then needs no --init, so a service that ' +
    'restarts automatically never mistakes a lost disk for a first start. An initialized workdir is left unchanged.';
  static override examples = [
    '<%= config.bin %> config catalog --config raft_config.json --store 1',
    '<%= config.bin %> config catalog --store 2 --workdir /var/lib/nokv',
    '<%= config.bin %> config catalog --pd-member 1',
  ];
  static override flags = {
    config: configFlag,
    store: integer({
      description: 'id of the store, from 1',
      env: 'NOKV_STORE_ID',
      exactlyOne: ['store', 'pd-member'],
      min: 1,
    }),
    'pd-member': integer({
      description: 'id of a PD member, instead of --store',
      env: 'NOKV_CATALOG_PD_MEMBER',
      min: 1,
    }),
    scope: scopeFlag({ description: 'which set of directories in the topology file to use' }),
    workdir: optionalWorkdirFlag,
  };

  readonly #report: Report = (level, text) => (level === 'warn' ? this.caution(text) : this.note(text));

  override run(): Promise<Initialized> {
    const { store, 'pd-member': member = 1 } = this.flags;
    return store === undefined ? this.#initMember(member) : this.#initStore(store);
  }

  async #initMember(member: number): Promise<Initialized> {
    const { readPdConfig } = await import('../../server/pd/pd-config.js');
    const { bootstrapPd } = await import('../../server/pd/bootstrap-pd.js');
    const place = readPdConfig(this.flags.config, member, this.flags.scope, this.flags.workdir, this.#report);
    await bootstrapPd(member, place);
    await this.text(`${place.workdir} belongs to PD member ${member}`);
    return { pd_member: member, workdir: place.workdir, members: [...place.addresses.keys()] };
  }

  async #initStore(storeId: number): Promise<Initialized> {
    const { readStoreConfig } = await import('../../server/store/store-config.js');
    const { bootstrapStore } = await import('../../server/store/bootstrap-store.js');
    const { config, scope } = this.flags;
    const place = readStoreConfig(config, storeId, scope, this.flags.workdir, {
      report: this.#report,
    });
    await bootstrapStore(storeId, place);
    await this.text(`${place.workdir} belongs to store ${storeId}`);
    const members = [...new Set(place.regions.flatMap((region) => region.storeIds))];
    return { store_id: storeId, workdir: place.workdir, members };
  }
}
