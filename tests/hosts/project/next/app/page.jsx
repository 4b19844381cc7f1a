// Nothing declares this page dynamic. Next learns that from the error which its own `fetch` throws during the build.

import { Kassa } from "kassa-client/exact";

const kassa = new Kassa({ url: process.env.KASSA_URL, merge: true });

export default async function Page() {
  const [mug, tea] = await Promise.all([kassa.getItem("mug"), kassa.getItem("tea")]);
  return <p>{`${mug.available} mugs and ${tea.available} teas`}</p>;
}
