/** Packages of which several versions are tested in the same way: none of their declarations fits all. */
export async function loadPackage<T>(name: string): Promise<T> {
  return (await import(name)) as T;
}
