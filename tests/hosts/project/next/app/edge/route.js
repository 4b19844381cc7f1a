export const runtime = "edge";

export { POST } from "../buy/route.js";
