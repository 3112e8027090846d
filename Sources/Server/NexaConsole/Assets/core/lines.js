// Reads a streamed NDJSON response. A stream that fails or is cut short always throws.

import { ApiError, request, transfer } from "./api.js";

/**
 * Yields the lines that have arrived, in batches. Leaving the loop cancels the request.
 * @param {string} method @param {string} path @param {import("./api.js").Options} options
 */
export async function* streamLines(method, path, options) {
  const headers = { Accept: "application/x-ndjson" };
  const { body } = await request(method, path, { ...options, headers });
  const reader = /** @type {ReadableStream<Uint8Array>} */ (body).getReader();
  const decoder = new TextDecoder();
  let rest = "";
  try {
    for (let chunk; !(chunk = await transfer(reader.read())).done;) {
      const lines = decoder.decode(chunk.value, { stream: true }).split("\n");
      lines[0] = rest + lines[0];
      rest = lines.pop() ?? "";
      const problem = problemIn(lines[lines.length - 1]);
      if (problem) lines.pop();
      if (lines.length) yield lines;
      if (problem) throw new ApiError(problem.status, problem);
    }
    if (rest) throw new Error("The response ended in the middle of a document.");
  } finally {
    reader.cancel().catch(() => {});
  }
}

/** Tells the last line of a failed stream from a document with a field named "error". */
function problemIn(line = "") {
  const { error, ...others } = line.startsWith('{"error":') ? JSON.parse(line) : { error: null };
  return String(error?.type).startsWith("urn:nexadb:error:") && !Object.keys(others).length && error;
}
