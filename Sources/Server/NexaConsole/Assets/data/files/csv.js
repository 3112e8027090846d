// Splits delimited text (RFC 4180) into rows, and detects its delimiter and header.

import { RECORD_LENGTH_MAX, refusal } from "./text.js";

/** @typedef {{line: number, cells: string[], quoted: boolean[], error?: string}} Row */

export const DELIMITERS = new Map([[",", "commas"], [";", "semicolons"], ["\t", "tabs"], ["|", "bars"]]);
const TOTAL = /^((grand )?totals?|sum|summe|gesamt):?$/i;

/**
 * Returns a function that takes the next chunk and returns the rows that it completes. Lines end
 * with LF, CR or CRLF. A quote inside an unquoted cell is literal. Blank rows are dropped.
 * @param {string} delimiter
 * @param {boolean} [isPadded] Whether spaces after a delimiter belong to it.
 */
export function rowSplitter(delimiter, isPadded) {
  /** @type {"plain" | "quoted" | "closed"} */
  let state = "plain";
  let line = 1, cell = "", previous = "", length = 0;
  /** @type {Row} */
  let row = { line, cells: [], quoted: [] };
  /** @param {string} text @param {boolean} isLast */
  return (text, isLast) => {
    const rows = [];
    for (const character of isLast ? text + "\n" : text) {
      const isBreak = character === "\r" || character === "\n";
      if (isBreak && previous + character !== "\r\n") line++;
      previous = character;
      if (++length > RECORD_LENGTH_MAX) throw refusal(`The row on line ${row.line} is longer than 16 MiB.`);
      if (state === "quoted") {
        if (character === '"') state = "closed";
        else cell += character;
      } else if (character === delimiter || isBreak) {
        row.cells.push(isPadded && state === "plain" ? cell.trimStart() : cell);
        row.quoted.push(state === "closed");
        cell = "";
        state = "plain";
        if (!isBreak) continue;
        if (row.cells.some((each) => each.trim())) rows.push(row);
        row = { line, cells: [], quoted: [] };
        length = 0;
      } else if (character === '"' && (state === "closed" || /^ *$/.test(cell))) {
        cell = state === "closed" ? cell + '"' : "";
        state = "quoted";
      } else if (state === "plain") cell += character;
      else if (character !== " ") {
        row.error = `Text follows a closing quote on line ${line}`;
        state = "plain";
        cell += character;
      }
    }
    const last = rows[rows.length - 1];
    if (isLast && state === "quoted") {
      rows.push({ ...row, error: "A quote is never closed, so the rest of the file was not read" });
    } else if (isLast && last?.line > 2 && !last.quoted[0] && TOTAL.test(last.cells[0])) {
      last.error = "The last row looks like a total. If it is data, quote its first cell";
    }
    return rows;
  };
}

/**
 * Chooses the delimiter that gives the most rows the same number of cells.
 * @param {string} sample The start of the file. @param {boolean} isWhole
 */
export function detectDialect(sample, isWhole) {
  const declared = /^"?sep=(.)"?[\r\n]/i.exec(sample)?.[1];
  const readings = [...declared ? [declared] : DELIMITERS.keys()].map((delimiter) => {
    const rows = rowSplitter(delimiter)(sample, isWhole).filter((row) => !declared || row.line > 1).slice(0, 1000);
    /** @type {Map<number, number>} */
    const counts = new Map();
    for (const { cells, error } of rows) if (!error) counts.set(cells.length, (counts.get(cells.length) ?? 0) + 1);
    const [width = 0, count = 0] = [...counts].sort((a, b) => b[1] - a[1])[0] ?? [];
    const splitsHeader = rows[0]?.cells.length > 1;
    // A header that is not split loses to any that is; then only a title explains the other rows.
    return { delimiter, rows, width, score: splitsHeader ? 1 + count / rows.length : width > 1 ? 1 : 0 };
  }).sort((a, b) => b.score - a.score);
  const [{ delimiter, rows, width, score }, second] = readings, [header, ...body] = rows;
  if (!header) throw refusal("This file has no rows.");
  if (score > 1 && second?.score === score && second.width === width) {
    throw refusal(`Both ${DELIMITERS.get(delimiter)} and ${DELIMITERS.get(second.delimiter)} fit as the delimiter.`, "--delimiter");
  }
  if (header.error) throw refusal(`${header.error}.`);
  const names = header.cells.map((name) => name.trim());
  // pandas and R write their index first, without a name.
  const isIndexed = !names[0] && names.length > 1 && names.slice(1).every(Boolean) && body.some(({ cells }) => cells[0].trim());
  if (isIndexed) names[0] = "column1";
  const used = Math.max(0, ...body.map(({ cells }) => cells.length));
  for (let index = 0; index < Math.min(used, Math.max(width, names.length)); index++) {
    if (!names[index] && body.some(({ cells }) => cells[index]?.trim())) {
      throw refusal(`Column ${index + 1} has values but no name on line ${header.line}. Is that line a title?`, "--header-row");
    }
  }
  const twice = names.find((name, index) => name && names.indexOf(name) < index);
  if (twice) throw refusal(`Two columns are named ${twice}.`, "--fields");
  while (names.length && !names[names.length - 1]) names.pop();
  // A rule of dashes below the header is not data.
  const rule = body[0]?.cells.every((cell) => /^\s*[-=]{3,}\s*$/.test(cell)) ? body.shift() : header;
  const isPadded = names.length > 1 && header.cells.slice(1).every((name) => name[0] === " ");
  return { delimiter, isPadded, header, names, rows: body, lastHeaderLine: rule?.line ?? 0 };
}
