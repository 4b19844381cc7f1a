import { isRefused, Kassa } from "kassa-client/exact";

export async function POST(request) {
  const { id, quantity } = await request.json();
  const kassa = new Kassa({ url: process.env.KASSA_URL });
  try {
    return new Response(
      (await kassa.placeOrder("c", id, { lines: [{ sku: "mug", quantity }], payment: "external" })).state,
    );
  } catch (error) {
    if (!isRefused(error, "out_of_stock")) throw error;
    return new Response(`no ${error.problem.item_id}`);
  }
}
