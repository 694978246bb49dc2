/** Runs PD on simulated machines, with clients that request timestamps and a record of the responses. */

import { PdLink } from '../../../src/cluster/pd/link/pd-link.js';
import { newClusterRecord } from '../../../src/cluster/rpc/messages/cluster-record.js';
import { startJob } from '../../../src/engine/jobs.js';
import { joinPd } from '../../../src/server/pd/serve-pd.js';
import { Machine, type MachineOptions } from '../../../src/tools/sim/world/machine.js';
import { WORLD_START_MS } from '../../../src/tools/sim/world/world.js';
import { SimulatedCluster } from '../../support/simulated-cluster.js';
import { TimestampJudge } from './timestamp-judge.js';

export class PdWorld extends SimulatedCluster {
  /** Checks every timestamp that a client has received. */
  readonly judge = new TimestampJudge();
  #clients = 0;

  constructor(seed: number, pdSize = 3, machineOf: (member: number) => MachineOptions = () => ({})) {
    // This world has no stores whose reports PD could wait for.
    super({ seed, stores: [], pdSize, pd: { servesWithoutReports: true } });
    for (const member of this.pdIds) {
      this.machineAt(this.pdHost(member), { startJob, ...machineOf(member) }, `pd-${member}`);
    }
  }

  /** The simulated wall-clock time. */
  get nowMs(): number {
    return WORLD_START_MS + this.world.nowUs / 1000;
  }

  override get addresses(): string[] {
    return [...this.pdAddresses().values()];
  }

  /** Gives all members the record of a cluster, which they would otherwise get from its stores. */
  async setVersion(version: number): Promise<void> {
    const record = { ...newClusterRecord(7), version };
    await this.settled(Promise.all([...this.members.values()].map(({ cluster }) => cluster.merge(record))));
  }

  /** Sets the one-way delay between the members and the client with this number, which counts from 1. */
  setDistance(client: number, delayUs: number): void {
    for (const member of this.pdIds) {
      const [own, other] = [`10.0.2.${client}`, this.pdHost(member)];
      for (const link of [this.net.link(own, other), this.net.link(other, own)]) {
        link.options = { ...link.options, delayUs, jitterUs: 0 };
      }
    }
  }

  /** Starts a member on an empty disk, and adds it to the running PD. */
  async joinMember(member: number): Promise<void> {
    const env = await this.startPd({ member, isJoining: true });
    await joinPd(this.members.get(member)!, member, this.pdAddresses(), { env });
  }

  /** Cuts the machine's power or kills only the process, and restarts the member `afterMs` later. */
  crash(member: number, afterMs: number, powerSeed?: number): void {
    if (!this.pdMachine(member).isRunning) return;
    this.killPd(member, powerSeed);
    this.world.at(this.world.nowUs + afterMs * 1000, undefined, 0, () => void this.startPd({ member }));
  }

  /** Partitions a member from the other members. Clients can still reach it. */
  cutOff(member: number, forMs: number): void {
    const others = this.pdIds.filter((id) => id !== member).map((id) => this.pdMachine(id));
    const links = this.cut(this.pdMachine(member), others);
    this.world.at(this.world.nowUs + forMs * 1000, undefined, 0, () => {
      for (const link of links) link.heal();
    });
  }

  /** Returns the number of the member that leads. */
  pdLeader(): number | undefined {
    for (const [member, { store }] of this.members) {
      for (const peer of store.peers) {
        if (peer.isLeader && peer.region.appliedTerm === peer.term) return member;
      }
    }
    return undefined;
  }

  /** The highest term that any member knows. Each election increases it. */
  get term(): number {
    const peers = [...this.members.values()].flatMap(({ store }) => [...store.peers]);
    return Math.max(0, ...peers.map(({ term }) => term));
  }

  client(addresses = this.addresses, timestampMs?: number): PdLink {
    const name = `client-${++this.#clients}`;
    const machine = new Machine(this.world, this.net, name, `10.0.2.${this.#clients}`);
    const identity = () => ({ clusterId: 'c-1', storeId: 0, tls: undefined, secret: undefined });
    const timeout = timestampMs === undefined ? {} : { timestampMs };
    return new PdLink(machine.start().env, { addresses, identity, ...timeout });
  }

  /** Requests timestamps and returns the first, or undefined if the request failed. */
  async ask(client: PdLink, count = 1, above = 0): Promise<number | undefined> {
    const asked = this.judge.ask(above);
    try {
      const first = await client.timestamps(count, above);
      this.judge.told(asked, first, count);
      return first;
    } catch {
      this.judge.lost(asked);
      return undefined;
    }
  }
}
