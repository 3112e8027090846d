// Files of every format that an import reads, from their byte order mark to the request,
// which is valid MessagePack. The second byte of such an input holds options.

import CZlib
import NexaWire

@testable import NexaTransfer

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzImport(_ data: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    guard let input = Input(data, count) else { return -1 }
    switch input.letter {
    case "c": try? read(input, as: .csv)
    case "t": try? read(input, as: .tsv)
    case "j": try? read(input, as: .json)
    case "l": try? read(input, as: .jsonl)
    case "g": try? read(input, as: .geojson)
    case "m": try? read(input, as: .msgpack)
    case "b": try? read(input, as: .bson)
    case "n": try? read(input, as: .npy)
    case "f": try? read(input, as: .fvecs)
    case "x": try? read(input, as: .xlsx)
    case "d", "D":
        _ = writeScratchFile("dump.metadata.json", input.array)
        _ = try? DumpMetadata.read(beside: scratch + "/dump.bson")
    case "s":
        if let state = ImportState(text: input.text) { precondition(ImportState(text: state.text) != nil) }
    case "v":
        let text = input.text
        for mark in DecimalMark.allCases { _ = LocalNumber(text, mark: mark) }
        for order in DateOrder.allCases { _ = LocalDate(text, order: order) }
        for id in [0, 14, 21, 22, 46] { _ = NumberFormat(id: id).field(text, isDate1904: false) }
        _ = (NumberFormat(code: text), LineNumbers(text)?.text)
    default: return -1
    }
    return 0
}

private func read(_ input: Input, as format: ImportFormat) throws {
    guard let options = input.bytes.first else { return }
    let content = Array(input.bytes.dropFirst())
    var plan = InputPlan(path: writeScratchFile("input", format == .xlsx ? workbook(content) : content), format: format)
    plan.defaultType = options & 1 != 0 ? .auto : .string
    plan.hasTextIDs = options & 2 != 0
    plan.skipsEmpty = options & 8 != 0
    if options & 4 != 0 { for type in ColumnType.allCases { plan.types[type.rawValue] = type } }
    let source = try BatchSource(InputFile(path: plan.path), plan, limits: BatchLimits())
    let request = BatchRequest(ImportPlan(input: source.plan, collection: "c"), columns: source.columns, importID: ImportID())
    let batch = RecordBatch()
    // One batch, because a few compressed bytes can stand for any number of them.
    guard try source.next(batch, while: { true }) else { return }
    let part = request.prepare(batch, after: nil, documentByteCountMax: 1 << 20)
    guard !part.records.isEmpty else { return }
    let output = OutputBytes()
    request.write(part, of: batch, into: output)
    precondition(payloadIsValid(output.bytes))
}

/// A ZIP archive with correct checksums. Each line of `content` is a path, a space and that file.
private func workbook(_ content: [UInt8]) -> [UInt8] {
    var (files, directory): ([UInt8], [UInt8]) = ([], [])
    let lines = content.split(separator: UInt8(ascii: "\n"))
    for line in lines {
        let name = Array(line.prefix { $0 != UInt8(ascii: " ") })
        let file = Array(line.dropFirst(name.count + 1))
        let size = UInt32(file.count)
        let head: [UInt8] = [20, 0] + littleEndian(0, 0, UInt32(crc32(0, file, size)), size, size, UInt32(name.count))
        for part in [[0x50, 0x4B, 1, 2, 20, 0], head, [0, 0], littleEndian(0, 0, UInt32(files.count)), name] { directory += part }
        for part in [[0x50, 0x4B, 3, 4], head, name, file] { files += part }
    }
    let end = littleEndian(0x0605_4B50, 0, UInt32(lines.count) * 0x1_0001, UInt32(directory.count), UInt32(files.count))
    return files + directory + end + [0, 0]
}
