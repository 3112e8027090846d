// The console's own modules, called as its dialogs call them. Tests/console operates the dialogs.
async (database) => {
  const { collectionPath, fetchExact, request } = await import("./core/api.js");
  const { parse, stringify } = await import("./core/json.js");
  const { findId, readDocument } = await import("./data/document.js");
  const { download } = await import("./data/files/export.js");
  const { newProgress, openUpload, runUpload } = await import("./data/files/upload.js");
  const { idParameters } = await import("./data/values.js");
  const { signal } = new AbortController();
  const path = (collection, ...rest) => collectionPath({ database, collection }, ...rest);

  /** Maps each name to the result of its step, or to the message of its error. */
  const each = (step) => async (collection, texts) => Object.fromEntries(await Promise.all(
    Object.entries(texts).map(async ([name, text]) => [name, await step(collection, text).catch((error) => error.message)]),
  ));

  async function exportFile(format, filter) {
    const { blob, notes } = await download({ database, collection: "originals" }, { filter }, format, { signal, onProgress() {} });
    return { file: new File([blob], `a.${format.toLowerCase()}`), losses: notes };
  }

  async function importFile(collection, file) {
    const progress = newProgress();
    await runUpload(await openUpload({ database, collection }, file, signal), { signal, progress, onProgress() {} });
    return progress.rejected.map(({ error }) => error).join(" ");
  }

  return {
    async show() {
      const found = await fetchExact("POST", path("originals", "query"), { body: { limit: 1000 } });
      const read = (document) => readDocument({ database, collection: "originals" }, document.get("_id"));
      return (await Promise.all(found.get("documents").map(read))).map(({ whole }) => stringify(whole, "  ")).join("\n");
    },
    count: each(async (collection, text) =>
      Number((await fetchExact("POST", path(collection, "count"), { body: { filter: parse(text, true) } })).get("count"))
    ),
    insert: each(async (collection, text) => {
      await fetchExact("POST", path(collection), { body: parse(text, true) });
      return "";
    }),
    /** "Open by _id", then "Save" with the text as the whole document. */
    save: each(async (collection, [key, text]) => {
      const page = { database, collection }, id = await findId(page, key);
      await readDocument(page, id);
      await request("PUT", "/document", { body: parse(text, true), query: { ...page, ...idParameters(id) } });
      return "";
    }),
    exportText: async (format) => (await exportFile(format, {})).file.text(),
    importText: (collection, text) => importFile(collection, new File([text], "a.ndjson")),
    async copy(collection, format, names) {
      const { file, losses } = await exportFile(format, { name: { $in: names } });
      return [...losses.map((loss) => `${loss}; NDJSON keeps it.`), await importFile(collection, file).catch(String)].join(" ").trim();
    },
  };
}
