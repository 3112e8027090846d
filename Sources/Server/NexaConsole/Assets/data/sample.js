// Sample data: an invented outdoor shop. It is the same on every load. The vectors are made from
// each product's kind, material and use, so that similar products are near each other.

import { collectionPath, request } from "../core/api.js";

export const SAMPLE = { database: "sample", collection: "products" };

const KINDS = /** @type {const} */ ([
  ["jacket", "clothing", 140, "keeps wind and rain out"],
  ["gloves", "clothing", 30, "keep your hands warm and dry"],
  ["boots", "footwear", 160, "grip on wet rock and mud"],
  ["sandals", "footwear", 55, "dry quickly after a river crossing"],
  ["tent", "camping", 320, "sleeps two and stands up to storms"],
  ["blanket", "camping", 70, "stays warm on cold nights"],
  ["backpack", "bags", 110, "carries three days of gear"],
  ["pouch", "bags", 18, "keeps maps and a phone dry"],
]);
const MATERIALS = ["wool", "canvas", "nylon", "cork", "hemp"];
const USES = [
  ["Alpine", "winter climbs"], ["Coastal", "rainy walks by the sea"], ["Desert", "hot, dusty trails"],
  ["Forest", "weekends in the woods"], ["Urban", "the daily commute"], ["Tundra", "snow and long expeditions"],
];
const CITIES = [["Lisbon", "PT"], ["Oslo", "NO"], ["Kraków", "PL"], ["Osaka", "JP"], ["Nairobi", "KE"], ["Lima", "PE"]];
const STATUSES = ["delivered", "delivered", "delivered", "shipped", "paid", "returned"];
const ORDER_COUNT = 2000;

function generate() {
  // The Lehmer generator MINSTD.
  let seed = 1;
  /** @param {number} bound */
  const below = (bound) => (seed = seed * 48271 % 2147483647) % bound;
  /** @param {number} index @param {number} length @param {number} weight */
  const oneHot = (index, length, weight) =>
    Array.from({ length }, (_, at) => ((at === index ? weight : 0) + below(12)) / 100);
  const count = KINDS.length * MATERIALS.length * USES.length;
  const products = Array.from({ length: count }, (_, number) => {
    // 77 is coprime to the count, so this visits every combination once.
    const code = number * 77 % count, k = code % 8, m = (code >> 3) % 5, u = Math.floor(code / 40);
    const [kind, category, price, claim] = KINDS[k], [line, use] = USES[u];
    return {
      _id: `p${String(number + 1).padStart(3, "0")}`,
      name: `${line} ${MATERIALS[m]} ${kind}`,
      category,
      price: (price + below(price)) - 0.5,
      stock: below(120),
      featured: below(5) === 0,
      tags: [MATERIALS[m], line.toLowerCase()],
      description: `Made for ${use}, the ${MATERIALS[m]} ${kind} ${claim}.`,
      vector: [...oneHot(k, 8, 80), ...oneHot(m, 5, 30), ...oneHot(u, 6, 50)],
    };
  });
  const orders = Array.from({ length: ORDER_COUNT }, (_, number) => {
    const product = products[below(count)], quantity = 1 + below(3), [city, country] = CITIES[below(6)];
    return {
      _id: `o${String(number + 1).padStart(4, "0")}`,
      placed: { $date: new Date(Date.UTC(2026, 0, 1, number * 4, below(240))).toISOString() },
      status: STATUSES[below(6)],
      product: product._id,
      quantity,
      total: product.price * quantity,
      address: { city, country },
    };
  });
  return { products, orders };
}

export async function loadSample() {
  for (const [collection, documents] of Object.entries(generate())) {
    await request("POST", collectionPath({ ...SAMPLE, collection }, "bulk"), { body: documents });
  }
  for (const body of [
    { keys: ["name", "description"], text: { weights: { name: 3 } } },
    { keys: ["vector"], vector: {} },
    { keys: { category: 1, price: 1 } },
  ]) await request("POST", collectionPath(SAMPLE, "indexes"), { body });
}
