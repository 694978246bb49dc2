import { describeAwaitedStore } from '../../conformance/awaited-store.js';
import { FakeCluster } from './support/fake-cluster.js';

describeAwaitedStore('ClusterClient', async () => {
  const cluster = await new FakeCluster(3).start();
  const client = await cluster.connect();
  return {
    store: client,
    advance: (ms) => cluster.client.clock.sleep(ms),
    settled: async (promise) => {
      const result = await cluster.rpc.settled(promise, 600_000);
      await cluster.rpc.settled(client.close());
      return result;
    },
  };
});
