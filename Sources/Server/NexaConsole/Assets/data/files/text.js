// Reads a file as text, in chunks. Text is UTF-8, or UTF-16 if a byte order mark says so. Any
// other file is refused before anything is imported.

const CHUNK_BYTES = 256 << 10;

/** The longest record, in characters: the size limit of a document. */
export const RECORD_LENGTH_MAX = 16 << 20;

const SIGNATURES = [
  ["\x1f\x8b", "compressed with gzip"], ["\x28\xb5\x2f\xfd", "compressed with zstd"],
  ["PK\x03\x04", "a workbook or a ZIP archive"], ["\xd0\xcf\x11\xe0", "an old Excel workbook"],
  ["%PDF", "a PDF document"], ["PAR1", "a Parquet file"], ["\x93NUMPY", "a NumPy array"],
  ["\xff\xfe\0\0", "UTF-32 text"], ["\0\0\xfe\xff", "UTF-32 text"],
];

/** @param {string} cause @param {string} [option] The option of `nexadb import` that helps. */
export const refusal = (cause, option = "") =>
  new Error(`${cause} The command “nexadb import${option && " "}${option}” reads more kinds of files.`);

/**
 * Returns the encoding.
 * @param {File} file @param {AbortSignal} signal
 */
export async function checkEncoding(file, signal) {
  const head = String.fromCharCode(...new Uint8Array(await file.slice(0, 8).arrayBuffer()));
  const kind = SIGNATURES.find(([signature]) => head.startsWith(signature))?.[1];
  if (kind) throw refusal(`This file is ${kind}.`);
  const encoding = head.startsWith("\xff\xfe") ? "utf-16le" : head.startsWith("\xfe\xff") ? "utf-16be" : "utf-8";
  // Without a mark, NUL is a sign of UTF-16 or binary data, which can be valid UTF-8.
  const isMarked = encoding !== "utf-8" || head.startsWith("\xef\xbb\xbf");
  for await (const { text } of textChunks(file, encoding)) {
    if (signal.aborted) throw signal.reason;
    if (!isMarked && text.includes("\0")) {
      throw refusal("This file contains NUL characters, so it is not UTF-8 text.", "--encoding");
    }
  }
  return encoding;
}

/**
 * Drops a byte order mark. `position` is the number of bytes read; the last chunk `isLast`.
 * @param {File} file @param {string} encoding
 */
export async function* textChunks(file, encoding) {
  const decoder = new TextDecoder(encoding, { fatal: true });
  for (let position = 0, isLast = false; !isLast;) {
    const bytes = await file.slice(position, position += CHUNK_BYTES).arrayBuffer();
    isLast = position >= file.size;
    let text;
    try {
      text = decoder.decode(bytes, { stream: !isLast });
    } catch {
      throw refusal(`This file is not valid ${encoding.toUpperCase()}. Save it as UTF-8.`, "--encoding");
    }
    yield { text, position: Math.min(position, file.size), isLast };
  }
}
