// The literals of the shell's syntax, translated to Extended JSON. The reference is RelaxedJSON in
// Sources/Tools/NexaShellText. The node checks the text of a date or a decimal with the shell's own code.

/** Each function throws this; the parser adds the position. */
export class LiteralError extends Error {}

const SPACES = String.raw`\x85\xa0\u2000-\u200b\u2028\u2029\u202f\u205f\u2060\u3000\ufeff`;
const QUOTES = String.raw`«»´\u2018-\u201f′″＂＇`;
const LETTER = String.raw`[^\0-#%-/:-@[-^\x60{-\x7f${SPACES}${QUOTES}]`;
const COMMENT = String.raw`(?:#|//)[^\n]*`;
const PATTERN = String.raw`/(?![*/])((?:[^\\/[\n]|\\[^]|\[(?:[^\\\]\n]|\\[^])*\])+)/([a-z]*)`;

export const SYNTAX = {
  blank: new RegExp(String.raw`(?:[\t-\r ${SPACES}]+|${COMMENT})*`, "y"),
  typographicQuote: new RegExp(`[${QUOTES}]`),
  name: new RegExp(`${LETTER}+`, "y"),
  key: new RegExp(String.raw`${LETTER}+(?:\.${LETTER}+)*`, "y"),
  number: new RegExp(String.raw`[-+.\d](?:${LETTER}|\.|(?<=[eE])[-+])*`, "y"),
  pattern: new RegExp(PATTERN, "y"),
};

/** Splits text that need not be valid. A string may lack its closing quote. */
export const TOKENS = new RegExp([
  String.raw`"(?:[^"\\\n]|\\.)*"?`, String.raw`'(?:[^'\\\n]|\\.)*'?`, COMMENT, PATTERN,
  SYNTAX.number.source, String.raw`${LETTER}(?:${LETTER}|\.)*`, String.raw`\S`,
].join("|"), "g");

/** @type {(reason: string) => never} */
const fail = (reason) => {
  throw new LiteralError(reason);
};

/** @type {Record<string, string>} */
const ESCAPES = { n: "\n", t: "\t", r: "\r", b: "\b", f: "\f", 0: "\0", '"': '"', "'": "'", "\\": "\\", "/": "/" };

/** @param {string} body The text between the quotes of a string. */
export function stringValue(body) {
  const value = body.replace(/\\(?:u([\da-fA-F]{4})|([^]))/g, (all, unit, letter) =>
    unit ? String.fromCharCode(parseInt(unit, 16)) : ESCAPES[letter] ?? fail(`${all} is not a valid escape`));
  return /\p{Cs}/u.test(value) ? fail("this string has half of a surrogate pair") : value;
}

/** @param {string} token A number, NaN or Infinity. @returns {string} JSON */
export function numberJson(token) {
  const text = token.replace(/^\+/, "");
  if (/^(NaN|-?Infinity)$/.test(text)) return `{"$double":"${text}"}`;
  if (/^-?\d+$/.test(text)) return String(BigInt(text));
  if (/^0x[\da-fA-F]+$/.test(text) && BigInt(text) < 2n ** 64n) return String(BigInt(text));
  // With a minus sign or a capital X, the shell reads hexadecimal digits as a double.
  if (/^(-0[xX]|0X)[\da-fA-F]+$/.test(text)) return text.replace(/0x.*/i, (digits) => Number(digits).toExponential());
  const [, sign, whole, fraction, exponent] = /^(-?)(?=\.?\d)0*(\d*)(?:\.(\d*))?(e[-+]?\d+|)$/i.exec(text) ??
    fail(`${token} is not a number`);
  return `${sign}${whole || 0}${fraction === undefined ? "" : `.${fraction || 0}`}${exponent}`;
}

/** @param {string} token Matches SYNTAX.pattern. @returns {string} JSON */
export function patternJson(token) {
  const end = token.lastIndexOf("/");
  return constructorJson("RegExp", [token.slice(1, end), token.slice(end + 1)]);
}

/** @param {number} count */
export const randomHex = (count) =>
  [...crypto.getRandomValues(new Uint8Array(count))].map((byte) => byte.toString(16).padStart(2, "0")).join("");

let lastObjectId = 0n;

/** The ids of one page ascend: each second has a random start, from which they count up. */
function newObjectId() {
  const seconds = BigInt(Math.floor(Date.now() / 1000));
  lastObjectId = seconds > lastObjectId >> 64n ? seconds << 64n | BigInt(`0x${randomHex(8)}`) >> 1n : lastObjectId + 1n;
  return lastObjectId.toString(16).padStart(24, "0");
}

/** Version 4 of RFC 9562. */
const newUuid = () => randomHex(16).replace(/^(.{12}).(...)(.)/,
  (_, head, middle, variant) => `${head}4${middle}${"89ab"[parseInt(variant, 16) & 3]}`);

/** @typedef {string | bigint | number | null} Argument A string, an integer, a double, or null for anything else. */
/** @typedef {[takes: string, json: (first?: Argument, second?: Argument) => string | false]} Constructor */

/** @param {string} key @param {unknown} content */
const wrap = (key, content) => JSON.stringify({ [key]: content });

/** @param {Argument | undefined} value @param {number} bits */
const isInteger = (value, bits) => typeof value === "bigint" && BigInt.asIntN(bits, value) === value;

/** @param {number} bits @returns {Constructor} */
const integer = (bits) => [`an integer of ${bits} bits`, (value) => {
  const number = typeof value === "string" && /^[-+]?\d+$/.test(value) ? BigInt(value) : value;
  return isInteger(number, bits) && String(number);
}];

/** @type {Constructor} */
const DATE = ["an ISO 8601 string, milliseconds since 1970, or nothing for now", (value = new Date().toISOString()) =>
  typeof value === "string" ? wrap("$date", value) : isInteger(value, 64) && `{"$date":${value}}`];

/** @type {Constructor} */
const DECIMAL = ['a number of at most 34 digits in quotes, such as "9.99"', (value) =>
  (typeof value === "string" || isInteger(value, 64)) && wrap("$numberDecimal", String(value))];

const BASE64 = /^(?:[A-Za-z\d+/]{4})*(?:[A-Za-z\d+/]{2}==|[A-Za-z\d+/]{3}=)?$/;

/** @type {Map<string, Constructor>} */
export const CONSTRUCTORS = new Map([
  ["BinData", ["a subtype from 0 to 255, and a base64 string", (subtype, base64) =>
    typeof base64 === "string" && BASE64.test(base64) && typeof subtype === "bigint" && BigInt.asUintN(8, subtype) === subtype &&
    wrap("$binary", { base64, subType: subtype.toString(16).padStart(2, "0") })]],
  ["Date", DATE],
  ["Decimal128", DECIMAL],
  ["Double", ["a number", (value) => (typeof value === "bigint" || typeof value === "number") &&
    numberJson(Object.is(value, -0) ? "-0.0" : String(Number(value)).replace(/^-?\d+$/, "$&.0"))]],
  ["ISODate", DATE],
  ["Int32", integer(32)],
  ["Long", integer(64)],
  ["NumberDecimal", DECIMAL],
  ["NumberInt", integer(32)],
  ["NumberLong", integer(64)],
  ["ObjectId", ["a string of 24 hexadecimal digits, or nothing for a new one", (text = newObjectId()) =>
    typeof text === "string" && /^[\da-f]{24}$/i.test(text) && wrap("$oid", text.toLowerCase())]],
  ["RegExp", ["two strings", (pattern, options = "") =>
    typeof pattern === "string" && typeof options === "string" && /^[a-z]*$/.test(options) &&
    wrap("$regularExpression", { pattern, options: [...options].sort().join("") })]],
  ["UUID", ["a string of 32 hexadecimal digits, or nothing for a new one", (text = newUuid()) => {
    const digits = typeof text === "string" ? text.replace(/-/g, "").toLowerCase() : "";
    return /^[\da-f]{32}$/.test(digits) && wrap("$uuid", digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-"));
  }]],
]);

/** @param {string} name One of CONSTRUCTORS. @param {Argument[]} values @returns {string} JSON */
export function constructorJson(name, values) {
  const [takes, json] = /** @type {Constructor} */ (CONSTRUCTORS.get(name));
  return values.length <= (name === "RegExp" || name === "BinData" ? 2 : 1) && json(values[0], values[1]) || fail(`${name} takes ${takes}`);
}
