import { integer, option } from '@oclif/core/flags';
import { configFlag } from '../../cli/flags/cluster-flags.js';
import { optionalWorkdirFlag } from '../../cli/flags/common-flags.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';

export default class ConfigCatalog extends InspectingCommand<typeof ConfigCatalog> {
  static override summary = 'Initialize the workdir of a store without starting it.';
  static override description =
    'The command writes the region catalog of one store. `nokv serve` then needs no --init, so a service that restarts ' +
    'automatically never mistakes a lost disk for a first start. An initialized workdir is left unchanged.';
  static override examples = [
    '<%= config.bin %> config catalog --config raft_config.json --store 1',
    '<%= config.bin %> config catalog --store 2 --workdir /var/lib/nokv',
  ];
  static override flags = {
    config: configFlag,
    store: integer({
      aliases: ['store-id'],
      description: 'id of the store, from 1',
      env: 'NOKV_STORE_ID',
      required: true,
      min: 1,
    }),
    scope: option({
      description: 'which set of directories in the topology file to use',
      env: 'NOKV_SCOPE',
      options: ['host', 'docker'] as const,
      default: 'host' as const,
    })(),
    workdir: optionalWorkdirFlag,
  };

  override async run(): Promise<{ store_id: number; workdir: string; members: readonly number[] }> {
    const [{ readStoreConfig }, { bootstrapStore }] = await Promise.all([
      import('../../node/store/store-config.js'),
      import('../../node/store/bootstrap-store.js'),
    ]);
    const { config, scope, store: storeId } = this.flags;
    const place = readStoreConfig(config, storeId, scope, this.flags.workdir);
    await bootstrapStore(storeId, place);
    await this.text(`${place.workdir} belongs to store ${storeId}`);
    const members = [...new Set(place.regions.flatMap((region) => region.members))];
    return { store_id: storeId, workdir: place.workdir, members };
  }
}
