/** Reads the settings of one PD member from a topology file. */

import { NokvError } from '../../base/errors.js';
import { parseBytes } from '../../base/text/byte-size.js';
import { readTopologySource } from '../../cluster/config/topology-file.js';
import type { Report } from '../../cluster/config/topology-parse.js';
import { expandWorkdir } from '../../cluster/config/topology-workdir.js';
import { resolvePd, type Scope } from '../../cluster/config/topology.js';
import { mergeBytesFor } from '../../cluster/pd/schedule/snapshot.js';
import type { ServePdOptions } from './serve-pd.js';

export type PdConfig = Pick<ServePdOptions, 'workdir' | 'clusterId' | 'listen' | 'addresses' | 'http'> &
  Partial<Pick<ServePdOptions, 'schedule'>>;

/**
 * `workdir` overrides the directory in the file. @throws NokvError NOKV_INVALID for an unknown member, or if there is
 * no directory
 */
export function readPdConfig(
  config: string,
  id: number,
  scope: Scope,
  workdir: string | undefined,
  report?: Report,
): PdConfig {
  const source = readTopologySource(config);
  const { topology } = source;
  if (report !== undefined) source.report(report);
  const members = resolvePd(topology, scope);
  const own = members.find((member) => member.id === id);
  if (own === undefined) {
    const ids = members.map((member) => member.id).join(', ');
    throw new NokvError('NOKV_INVALID', `Cannot serve: ${config} has no member ${id} of "pd"`, {
      hint:
        ids === ''
          ? 'The file has no "pd" section: see docs/operations/control-plane.md. If "nokv cluster up --config" has added PD, ' +
            'use the completed file that it printed'
          : `Its members are ${ids}`,
    });
  }
  const directory = workdir ?? expandWorkdir(own.workdir, report);
  if (directory === undefined) {
    throw new NokvError('NOKV_INVALID', `Cannot serve: ${config} names no directory for "pd"`, {
      hint: 'Give --workdir, or work_dir in the file',
    });
  }
  const { region_size: size } = topology;
  return {
    workdir: directory,
    clusterId: topology.cluster_id,
    listen: own.listen,
    addresses: new Map(members.map((member) => [member.id, member.address])),
    http: own.http,
    schedule: size === undefined ? {} : { mergeBytes: mergeBytesFor(parseBytes(size)) },
  };
}
