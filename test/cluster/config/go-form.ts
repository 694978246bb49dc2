/** Topologies in the form of the Go system, which have no cluster id, and fields that have no effect here. */

/** Returns one store for each port, and two regions that meet at "m". */
export function goForm(ports: readonly number[], more: object = {}): Record<string, unknown> {
  const stores = ports.map((port, i) => ({
    store_id: i + 1,
    listen_addr: `127.0.0.1:${port}`,
    addr: `127.0.0.1:${port}`,
    docker_listen_addr: '0.0.0.0:7000',
    docker_addr: `box-${i + 1}:7000`,
  }));
  const region = (id: number, start_key: string, end_key: string): object => ({
    id,
    start_key,
    end_key,
    epoch: { version: 1, conf_version: 1 },
    peers: stores.map(({ store_id }) => ({ store_id, peer_id: 10 * store_id + id })),
    leader_store_id: 1,
  });
  return { max_retries: 3, stores, regions: [region(1, '', 'm'), region(2, 'm', '')], ...more };
}
