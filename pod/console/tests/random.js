/** A function that gives whole numbers below its argument, the same ones in each run. */
export function seededRandom() {
  let seed = 1;
  return (limit) => {
    seed = (seed * 48_271) % 2_147_483_647;
    return limit ? seed % limit : 0;
  };
}
