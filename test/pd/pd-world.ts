/** Runs PD on simulated machines, with clients that request timestamps and a record of the responses. */
import { startJob } from '../../src/engine/jobs.js';
import { PdLink } from '../../src/pd/link/pd-link.js';
import { joinPd } from '../../src/node/pd/join-pd.js';
import { type PdMember, startPdMember } from '../../src/node/pd/member.js';
import { Machine, type MachineOptions } from '../../src/sim/world/machine.js';
import { WORLD_START_MS } from '../../src/sim/world/world.js';
import { ENGINE, SimulatedWorld } from '../simulated-world.js';
import { TimestampJudge } from './timestamp-judge.js';

const PORT = 2379;
const TIMES = { tickMs: 30, electionTicks: 6, heartbeatTicks: 2 };

export class PdWorld extends SimulatedWorld {
  readonly machines = new Map<number, Machine>();
  /** The running members. */
  readonly members = new Map<number, PdMember>();
  /** Checks every timestamp that a client has received. */
  readonly judge = new TimestampJudge();
  #clients = 0;

  constructor(seed: number, size = 3, machineOf: (member: number) => MachineOptions = () => ({})) {
    super(seed);
    for (let member = 1; member <= size; member++) {
      const options = { startJob, ...machineOf(member) };
      const machine = new Machine(this.world, this.net, `pd-${member}`, hostOf(member), options);
      this.machines.set(member, machine);
    }
  }

  /** The simulated wall-clock time. */
  get nowMs(): number {
    return WORLD_START_MS + this.world.nowUs / 1000;
  }

  get addresses(): string[] {
    return [...this.machines.keys()].map(addressOf);
  }

  machine(member: number): Machine {
    const machine = this.machines.get(member);
    if (machine === undefined) throw new Error(`no member ${member}`);
    return machine;
  }

  async startAll(): Promise<void> {
    const starts = [...this.machines.keys()].map((member) => this.start(member, true));
    await this.settled(Promise.all(starts));
  }

  /** Starts a member. `members` lists the members that it knows, by default all. */
  async start(
    member: number,
    isFirstStart = false,
    members: readonly number[] = [...this.machines.keys()],
    isJoining = false,
  ): Promise<void> {
    const { env } = this.machine(member).start();
    const addresses = new Map(members.map((id) => [id, addressOf(id)]));
    const started = await startPdMember(env, {
      workdir: '/pd',
      clusterId: 'c-1',
      member,
      listen: { host: hostOf(member), port: PORT },
      addresses,
      isFirstStart,
      isJoining,
      // There are no stores in this world.
      servesWithoutReports: true,
      allowEverybody: true,
      times: TIMES,
      engine: ENGINE,
    });
    this.members.set(member, started);
    if (isJoining) await joinPd(started, member, addresses, { env });
  }

  /** Cuts the machine's power or kills only the process, and restarts the member `afterMs` later. */
  crash(member: number, afterMs: number, powerSeed?: number): void {
    const machine = this.machine(member);
    if (!machine.isRunning) return;
    this.members.delete(member);
    machine.die(
      powerSeed === undefined ? { kind: 'kill' } : { kind: 'power', policy: { seed: powerSeed } },
    );
    this.world.at(this.world.nowUs + afterMs * 1000, undefined, 0, () => void this.start(member));
  }

  /** Partitions a member from the other members. Clients can still reach it. */
  cutOff(member: number, forMs: number): void {
    const { address } = this.machine(member);
    const others = [...this.machines.values()]
      .map((machine) => machine.address)
      .filter((host) => host !== address);
    const ways = others.flatMap((host) => [
      this.net.link(host, address),
      this.net.link(address, host),
    ]);
    for (const way of ways) way.cut();
    this.world.at(this.world.nowUs + forMs * 1000, undefined, 0, () => {
      for (const way of ways) way.heal();
    });
  }

  /** Returns the number of the member that leads. */
  leader(): number | undefined {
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
    const patience = timestampMs === undefined ? {} : { timestampMs };
    return new PdLink(machine.start().env, { addresses, identity, ...patience });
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

const hostOf = (member: number): string => `10.0.1.${member}`;
const addressOf = (member: number): string => `${hostOf(member)}:${PORT}`;
