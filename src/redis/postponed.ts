/**
 * Thrown by a command closure that has used up its time slice. As with any exception, its writes are discarded. The
 * closure runs again after `wait`, before the later closures of its caller, and finds this object in
 * `Keyspace.resumed`.
 */
export abstract class Postponed {
  /** The client that submitted the closure. Set by the code that runs the closure. */
  caller: object | undefined;

  /** Never rejects. */
  abstract wait(): Promise<void>;
}
