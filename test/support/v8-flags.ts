/** V8 flags for processes that run tests or simulations. */

export const V8_FLAGS: readonly string[] = [
  // A larger young generation makes minor garbage collections rarer.
  '--min-semi-space-size=64',
  '--max-semi-space-size=64',
  // By default, every 64 MiB of new buffers start a full garbage collection. Simulated disks and networks allocate many
  // buffers, and each collection also discards bytecode that the next test needs again. These flags make the
  // collections rarer, and keep the bytecode.
  '--external-memory-accounted-in-global-limit',
  '--initial-old-space-size=384',
  '--no-flush-bytecode',
];
