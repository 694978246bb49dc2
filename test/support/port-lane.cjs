/**
 * `reserveClusterPorts` of ports.ts preloads this file. It makes the ports of local clusters appear taken, except for
 * those that leave the remainder LANE when divided by LANES. The first ten ports of each kind are in no lane, because
 * the tutorials name them.
 */
const { Server } = process.getBuiltinModule('node:net');

/** src/tools/local-cluster/local-topology.ts searches five ranges, one for each kind of port. */
const FIRST_PORT = 20_170;
const RANGES = 5;
const RANGE_PORTS = 1000;
const DEFAULT_PORTS = 10;
const [LANE, LANES] = process.env.TEST_PORT_LANE.split('/').map(Number);

function isWithheld(port) {
  const offset = typeof port === 'number' ? port - FIRST_PORT : -1;
  if (offset < 0 || offset >= RANGES * RANGE_PORTS) return false;
  return offset % RANGE_PORTS < DEFAULT_PORTS || port % LANES !== LANE;
}

const { listen } = Server.prototype;
Server.prototype.listen = function (...args) {
  if (!isWithheld(args[0])) return listen.apply(this, args);
  const error = new Error(`port ${args[0]} belongs to another test file`);
  process.nextTick(() => this.emit('error', Object.assign(error, { code: 'EADDRINUSE' })));
  return this;
};
