/**
 * Thrown by a body that has used up its time on the thread. As with any exception, it has changed nothing. It runs again
 * after `wait`, before the later bodies of its caller, and finds this object in `Keyspace.resumed`.
 */
export abstract class Postponed {
  /** The client whose body it is. Set by who runs the body. */
  caller: object | undefined;

  /** Never rejects. */
  abstract wait(): Promise<void>;
}
