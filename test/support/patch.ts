/** Bugs planted from outside: a method of a class is replaced while one is in. Nothing in src knows of them. */
export type Undo = () => void;

/** Replaces a method. `make` gets the original. */
export function patch<T extends object, K extends keyof T>(
  prototype: T,
  name: K,
  make: (original: T[K]) => T[K],
): Undo {
  const original = prototype[name];
  prototype[name] = make(original);
  return () => {
    prototype[name] = original;
  };
}

type ArgsOf<Method> = Method extends (...args: infer Args) => unknown ? Args : never;
type ResultOf<Method> = Method extends (...args: never[]) => infer Result ? Result : never;

/** Replaces a method with one that does not need the original. */
export function replaceMethod<T extends object, K extends keyof T>(
  prototype: T,
  name: K,
  method: (this: T, ...args: ArgsOf<T[K]>) => ResultOf<T[K]>,
): Undo {
  return patch(prototype, name, () => method as T[K]);
}

/** Replaces a method with `wrapper`, which gets the original method before the arguments of each call. */
export function wrapMethod<T extends object, K extends keyof T>(
  prototype: T,
  name: K,
  wrapper: (this: T, original: T[K], ...args: ArgsOf<T[K]>) => ResultOf<T[K]>,
): Undo {
  const original = prototype[name];
  return replaceMethod(prototype, name, function (...args) {
    return wrapper.call(this, original, ...args);
  });
}

export function all(...undos: readonly Undo[]): Undo {
  return () => {
    for (const undo of undos) undo();
  };
}
