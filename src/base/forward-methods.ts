/** Defines the methods that a class only passes on to another object. */

type Method = (...args: unknown[]) => unknown;

/**
 * Gives a class the methods `names`, each of which calls the method of that name on `targetOf(this)`. They can be
 * overridden and spied on like any method. They share their code, which adds about 20 ns to a call, so a class writes
 * out its hottest methods.
 */
export function forwardMethods<T extends object, N extends string>(
  { prototype }: { readonly prototype: T },
  names: readonly N[],
  targetOf: (self: T) => Record<NoInfer<N>, (...args: never[]) => unknown>,
): void {
  for (const name of names) {
    // The object literal gives the function its name, which stack traces show.
    const { [name]: value } = {
      [name](this: T, ...args: unknown[]): unknown {
        return (targetOf(this) as Record<N, Method>)[name](...args);
      },
    };
    Object.defineProperty(prototype, name, { value, writable: true, configurable: true });
  }
}
