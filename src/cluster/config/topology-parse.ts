/**
 * Parses a topology file and checks the type of every field. An error names the path of the field, and suggests the
 * closest known name for an unknown one. topology-checks.ts checks that the fields are consistent with each other.
 */

import type { NokvError } from '../../base/errors.js';
import { REGION_BYTES_MIN } from '../../base/limits.js';
import { parseBytes } from '../../base/text/byte-size.js';
import { closestName } from '../../base/text/closest-name.js';
import { isAddress } from '../rpc/address.js';
import { checkTopology } from './topology-checks.js';
import { fromWritten, isUnset, unusedFields, type WrittenTopology } from './topology-go.js';
import { type FieldProblem, InvalidField, TopologyText } from './topology-text.js';
import type { Topology } from './topology.js';

type Kind =
  | 'text'
  | 'count'
  | 'address'
  | 'listen address'
  | 'addresses'
  | 'template'
  | 'region size'
  | 'list'
  | 'object';
type Fields = Readonly<Record<string, Kind>>;

const TOP: Fields = {
  cluster_id: 'text',
  max_retries: 'count',
  region_size: 'region size',
  pd: 'object',
  coordinator: 'object',
  tso: 'object',
  meta_root: 'object',
  fsmeta_region_bootstrap: 'object',
  store_work_dir_template: 'template',
  store_docker_work_dir_template: 'template',
  stores: 'list',
  regions: 'list',
};
const PLACE: Fields = {
  addr: 'address',
  listen_addr: 'listen address',
  docker_addr: 'address',
  docker_listen_addr: 'listen address',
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
const COORDINATOR: Fields = {
  addr: 'addresses',
  docker_addr: 'addresses',
  work_dir: 'text',
  docker_work_dir: 'text',
};

const HINT = 'Correct the file; "nokv config validate" checks it, "nokv config init" makes one';

/** Receives what a command should tell its user about a topology file. */
export type Report = (level: 'info' | 'warn', text: string) => void;

/** A topology together with its text, so that later checks can also name the line of a field. */
export class TopologySource {
  readonly file: string;
  readonly topology: Topology;
  /** False if the file has comments, trailing commas or the form of the Go system, which no command writes. */
  readonly mayBeGenerated: boolean;
  readonly #text: TopologyText;
  readonly #unused: readonly string[];
  #hasCoordinator = false;

  /** @throws NokvError NOKV_INVALID, which names the file, the path of the field, and its line and column */
  constructor(text: TopologyText) {
    this.file = text.file;
    this.#text = text;
    try {
      const written = checkTypes(text.value);
      this.#unused = unusedFields(written);
      this.mayBeGenerated =
        'cluster_id' in written && !('coordinator' in written || 'tso' in written) && text.isStrictJson;
      this.topology = fromWritten(written);
      this.#hasCoordinator = written.coordinator !== undefined;
      checkTopology(this.topology);
    } catch (error) {
      throw error instanceof InvalidField ? this.refusal(error) : error;
    }
  }

  /** Returns the error for a field that makes the file unusable. */
  refusal(problem: FieldProblem, hint = HINT): NokvError {
    return this.#text.refusal(this.#asWritten(problem), hint);
  }

  /** Reports the fields without effect, the duplicate keys, and `problems`. */
  report(report: Report, problems: readonly FieldProblem[] = []): void {
    if (this.#unused.length > 0) {
      const verb = this.#unused.length === 1 ? 'has' : 'have';
      report('info', `${this.file}: ${this.#unused.join(', ')} ${verb} no effect`);
    }
    const located = this.#text.describe(problems.map((problem) => this.#asWritten(problem)));
    for (const text of [...this.#text.duplicates, ...located]) report('warn', text);
  }

  #asWritten({ at, reason }: FieldProblem): FieldProblem {
    const pd = /^pd(\.members\[\d+\])?/;
    return { at: this.#hasCoordinator ? at.replace(pd, 'coordinator') : at, reason };
  }
}

/** @throws as the constructors of `TopologyText` and `TopologySource` */
export function parseTopology(bytes: Uint8Array, file: string): Topology {
  return new TopologySource(new TopologyText(bytes, file)).topology;
}

/** Removes the optional fields that the Go system writes as empty values. @throws InvalidField */
function checkTypes(value: unknown): WrittenTopology {
  const top = checkObject(value, '', TOP, ['stores']);
  if (top['pd'] !== undefined) {
    const { members } = checkObject(top['pd'], 'pd', PD, []);
    checkObjects(members, 'pd.members', PD_MEMBER, ['id', 'addr']);
  }
  if (top['coordinator'] !== undefined) {
    checkObject(top['coordinator'], 'coordinator', COORDINATOR, ['addr']);
  }
  checkObjects(top['stores'], 'stores', STORE, ['store_id', 'addr']);
  const regions = checkObjects(top['regions'], 'regions', REGION, ['id', 'peers']);
  regions.forEach(({ epoch, peers }, i) => {
    if (epoch !== undefined) checkObject(epoch, `regions[${i}].epoch`, EPOCH, []);
    checkObjects(peers, `regions[${i}].peers`, PEER, ['store_id']);
  });
  return value as WrittenTopology;
}

function checkObject(value: unknown, at: string, fields: Fields, required: readonly string[]): Record<string, unknown> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw new InvalidField(at, 'it must be an object');
  }
  const found = value as Record<string, unknown>;
  for (const [name, item] of Object.entries(found)) {
    const place = at === '' ? name : `${at}.${name}`;
    const kind = fields[name];
    if (kind === undefined) {
      const near = closestName(name, Object.keys(fields));
      const hint = near === undefined ? '' : `; did you mean "${near}"`;
      throw new InvalidField(place, `there is no such field${hint}`);
    }
    if (isUnset(name, item)) Reflect.deleteProperty(found, name);
    else if (kind === 'listen address') found[name] = listenAddress(item, place);
    else checkValue(item, place, kind);
  }
  for (const name of required) {
    if (found[name] === undefined) throw new InvalidField(at, `"${name}" is missing`);
  }
  return found;
}

/** Checks a list of objects. An absent list counts as empty. */
function checkObjects(
  value: unknown,
  at: string,
  fields: Fields,
  required: readonly string[],
): readonly Record<string, unknown>[] {
  if (value === undefined) return [];
  if (!Array.isArray(value)) throw new InvalidField(at, 'it must be a list');
  return value.map((item, i) => checkObject(item, `${at}[${i}]`, fields, required));
}

/** Go's ":20170" means all interfaces. */
function listenAddress(value: unknown, at: string): unknown {
  const address = typeof value === 'string' && /^:\d+$/.test(value) ? `0.0.0.0${value}` : value;
  checkValue(address, at, 'address');
  return address;
}

function checkValue(value: unknown, at: string, kind: Kind): void {
  if (kind === 'list' || kind === 'object') return;
  if (kind === 'count') {
    if (Number.isSafeInteger(value) && (value as number) >= 0) return;
    const quotes = typeof value === 'string' ? ', without quotes' : '';
    throw new InvalidField(at, `it must be a non-negative integer${quotes}`);
  }
  if (typeof value !== 'string') throw new InvalidField(at, 'it must be a string');
  if (kind === 'template' && !value.includes('{id}')) {
    throw new InvalidField(at, 'it must contain {id}');
  }
  if (kind === 'region size' && !isRegionSize(value)) {
    throw new InvalidField(at, `"${value}" is not a size of at least 1MiB, such as 96MiB`);
  }
  if (kind !== 'address' && kind !== 'addresses') return;
  if ((kind === 'address' ? [value] : value.split(',')).every(isAddress)) return;
  throw new InvalidField(at, `"${value}" is not an address like 127.0.0.1:20170`);
}

function isRegionSize(text: string): boolean {
  try {
    return parseBytes(text) >= REGION_BYTES_MIN;
  } catch {
    return false;
  }
}
