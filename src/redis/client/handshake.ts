/**
 * Infers from the commands of a connection what its client takes the gateway for. One port is both a Sentinel and a
 * data server, and StackExchange.Redis tells those apart by INFO. That client opens every connection with SENTINEL
 * MASTERS and then INFO:
 *
 * - A data connection first sends CLIENT and CONFIG. The client never writes to a server that reports the role of a
 *   replica.
 * - A Sentinel connection sends neither of them, and the client requires redis_mode:sentinel.
 *
 * Other clients check the role on their data connections, which never send SENTINEL MASTERS.
 */
export class Handshake {
  hasSentClient = false;
  hasSentConfig = false;
  /** A connection that has sent SENTINEL MASTERS is never told that the gateway is a replica. */
  hasAskedForMasters = false;

  /** The redis_mode of INFO. */
  get mode(): 'sentinel' | 'standalone' {
    const isForData = this.hasSentClient || this.hasSentConfig;
    return this.hasAskedForMasters && !isForData ? 'sentinel' : 'standalone';
  }
}
