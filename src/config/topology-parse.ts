/**
 * Parses a topology file and checks the type of every field. An error names the path of the field, and suggests the closest known
 * name for an unknown one. topology-checks.ts checks that the fields are consistent with each other.
 */
import { parseBytes } from '../base/text/byte-size.js';
import { closestName } from '../base/text/closest-name.js';
import { REGION_BYTES_MIN } from '../base/limits.js';
import { jsonErrorReason } from '../base/text/secrets.js';
import { decodeText } from '../base/text/text.js';
import { addressOf } from '../rpc/address.js';
import type { Topology } from './topology.js';
import { checkTopology, invalid } from './topology-checks.js';

type Kind = 'text' | 'count' | 'address' | 'template' | 'region size';
type Fields = Readonly<Record<string, Kind | 'list' | 'object'>>;

const TOP: Fields = {
  cluster_id: 'text',
  max_retries: 'count',
  region_size: 'region size',
  pd: 'object',
  store_work_dir_template: 'template',
  store_docker_work_dir_template: 'template',
  stores: 'list',
  regions: 'list',
};
const PLACE: Fields = {
  addr: 'address',
  listen_addr: 'address',
  docker_addr: 'address',
  docker_listen_addr: 'address',
  work_dir: 'text',
  docker_work_dir: 'text',
};
const STORE: Fields = {
  store_id: 'count',
  host: 'text',
  ...PLACE,
  metrics_addr: 'address',
  redis_addr: 'address',
};
const REGION: Fields = {
  id: 'count',
  start_key: 'text',
  end_key: 'text',
  epoch: 'object',
  peers: 'list',
  leader_store_id: 'count',
};
const EPOCH: Fields = { version: 'count', conf_version: 'count' };
const PEER: Fields = { store_id: 'count', peer_id: 'count' };
const ONE_PD: Fields = { ...PLACE, http_addr: 'address' };
const PD: Fields = { ...ONE_PD, members: 'list' };
const PD_MEMBER: Fields = { id: 'count', ...ONE_PD };

/** @throws NokvError NOKV_INVALID, which names the file and the path of the field */
export function parseTopology(bytes: Uint8Array, file: string): Topology {
  let value: unknown;
  try {
    value = JSON.parse(decodeText(bytes, file));
  } catch (error) {
    if (error instanceof SyntaxError)
      throw invalid(file, '', `it is not valid JSON: ${jsonErrorReason(error)}`);
    throw error;
  }
  const check = new Checker(file);
  const top = check.object(value, '', TOP, ['cluster_id', 'stores']);
  if (top['pd'] !== undefined) {
    const { members } = check.object(top['pd'], 'pd', PD, []);
    check.objects(members, 'pd.members', PD_MEMBER, ['id', 'addr']);
  }
  check.objects(top['stores'], 'stores', STORE, ['store_id', 'addr']);
  const regions = check.objects(top['regions'], 'regions', REGION, ['id', 'peers']);
  regions.forEach(({ epoch, peers }, i) => {
    if (epoch !== undefined) check.object(epoch, `regions[${i}].epoch`, EPOCH, []);
    check.objects(peers, `regions[${i}].peers`, PEER, ['store_id']);
  });
  const topology = value as Topology;
  checkTopology(topology, file);
  return topology;
}

class Checker {
  readonly #file: string;

  constructor(file: string) {
    this.#file = file;
  }

  object(
    value: unknown,
    at: string,
    fields: Fields,
    required: readonly string[],
  ): Record<string, unknown> {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) {
      throw invalid(this.#file, at, 'it must be an object');
    }
    const found = value as Record<string, unknown>;
    for (const [name, item] of Object.entries(found)) {
      const place = at === '' ? name : `${at}.${name}`;
      const kind = fields[name];
      if (kind === undefined) {
        const near = closestName(name, Object.keys(fields));
        const hint = near === undefined ? '' : `; did you mean "${near}"`;
        throw invalid(this.#file, place, `there is no such field${hint}`);
      }
      this.#value(item, place, kind);
    }
    for (const name of required) {
      if (found[name] === undefined) throw invalid(this.#file, at, `"${name}" is missing`);
    }
    return found;
  }

  /** Checks a list of objects. An absent list counts as empty. */
  objects(
    value: unknown,
    at: string,
    fields: Fields,
    required: readonly string[],
  ): readonly Record<string, unknown>[] {
    if (value === undefined) return [];
    if (!Array.isArray(value)) throw invalid(this.#file, at, 'it must be a list');
    return value.map((item, i) => this.object(item, `${at}[${i}]`, fields, required));
  }

  #value(value: unknown, at: string, kind: Fields[string] | undefined): void {
    if (kind === 'list' || kind === 'object') return;
    if (kind === 'count') {
      if (Number.isSafeInteger(value) && (value as number) >= 0) return;
      throw invalid(this.#file, at, 'it must be a non-negative integer');
    }
    if (typeof value !== 'string') throw invalid(this.#file, at, 'it must be a string');
    if (kind === 'template' && !value.includes('{id}')) {
      throw invalid(this.#file, at, 'it must contain {id}');
    }
    if (kind === 'region size' && !isRegionSize(value)) {
      throw invalid(this.#file, at, `"${value}" is not a size of at least 1MiB, such as 96MiB`);
    }
    if (kind !== 'address') return;
    try {
      addressOf(value);
    } catch {
      throw invalid(this.#file, at, `"${value}" is not an address like 127.0.0.1:20170`);
    }
  }
}

function isRegionSize(text: string): boolean {
  try {
    return parseBytes(text) >= REGION_BYTES_MIN;
  } catch {
    return false;
  }
}
