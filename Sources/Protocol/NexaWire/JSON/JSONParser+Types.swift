// Maps that stand for the types that JSON lacks (`MongoTypes`).

extension JSONParser {
    /// Replaces the map at `start` by the value that it stands for, if there is one. `open`: where
    /// the map begins in the text.
    @inline(never)
    func replaceTyped(from start: Int, open: Int) throws(JSONError) {
        guard !firstKeyIsEscaped(open) else { return }
        let map = UnsafeRawBufferPointer(rebasing: output.bytes[start...])
        let value: MessagePackValue?
        do throws(MongoTypes.Fault) {
            value = try MongoTypes.value(of: map)
        } catch {
            throw self.error(error.reason, at: open)
        }
        log?.note(map)
        guard let value else { return }
        output.truncate(to: start)
        value.encode(into: output)
    }

    /// A first key with `\u0024` in place of the dollar names no type: see `marksPlainMaps`.
    private func firstKeyIsEscaped(_ open: Int) -> Bool {
        guard let quote = text[open...].firstIndex(of: UInt8(ascii: "\"")) else { return false }
        return text[quote + 1] == UInt8(ascii: "\\")
    }
}
