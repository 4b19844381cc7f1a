// With `cacheComponents`, the build fails if a page asks for the date or for random numbers before its first request.

import { Kassa } from "kassa-client/exact";

export default async function Page() {
  const mug = await new Kassa({ url: process.env.KASSA_URL }).getItem("mug");
  return <p>{`${mug.available} mugs`}</p>;
}
