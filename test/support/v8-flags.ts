/** V8 flags for processes that run tests or simulations. */

/** Node refuses a flag that its V8 does not have, so these apply to one major version each. */
const FLAGS_BY_VERSION: Readonly<Record<string, readonly string[]>> = {
  // Tests run much code for a short time each, so by default the optimizing compiler takes a third of their CPU time.
  // This flag makes the compiler wait until a function is hotter.
  20: ['--interrupt-budget=1500000'],
  // By default, every 64 MiB of new buffers start a full garbage collection. Simulated disks and networks allocate many
  // buffers, and each collection also discards bytecode that the next test needs again. These flags make the
  // collections rarer, and keep the bytecode.
  24: ['--external-memory-accounted-in-global-limit', '--initial-old-space-size=384', '--no-flush-bytecode'],
};

export const V8_FLAGS: readonly string[] = [
  // A larger young generation makes minor garbage collections rarer.
  '--min-semi-space-size=64',
  '--max-semi-space-size=64',
  ...(FLAGS_BY_VERSION[parseInt(process.versions.node)] ?? []),
];
