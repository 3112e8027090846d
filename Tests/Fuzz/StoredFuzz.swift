// The metadata of tables, the values of text and vector indexes, and the files of a backup
// repository. Checksums are made right, so that what lies behind them is reached.

import CSupport
import NexaStorage
import NexaSystem
import NexaWAL
import NexaWire

@testable import NexaBackup
@testable import NexaObjectStore
@testable import NexaTable
@testable import NexaTextIndex
@testable import NexaVectorIndex

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzStored(_ data: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    guard let input = Input(data, count) else { return -1 }
    switch input.letter {
    case "f":
        let size: UInt64 = 1 << 20
        let sealed = input.array + checksum(input.array, seed: size) + TableFooter.endMagic
        _ = try? sealed.withUnsafeBytes { try TableFooter.decode($0, fileByteCount: size) }
    case "T": try? readTable(input.array)
    case "i":
        for blockCount in 1...3 {
            guard let index = TableIndex(raw: input.bytes, blockCount: UInt64(blockCount), dataEnd: 64) else { continue }
            for ordinal in 0..<blockCount {
                let (key, lsn) = index.separator(ordinal)
                precondition(index.ordinal(key, lsn) == ordinal && index.handle(ordinal).end <= 64)
            }
        }
    case "p":
        guard let properties = TableProperties(decoding: input.bytes) else { break }
        _ = TableInfo(footer: TableFooter(), byteCount: 1 << 20, properties: properties)
    case "t":
        _ = TextDelta(input.bytes)?.forEachTerm { term, _, _ in _ = Array(term) }
        guard let page = SortedPage(Page(input.bytes)) else { break }
        for slot in 0..<page.count { _ = (page.countThrough(page.entry(at: slot).name), page.number(at: slot)) }
    case "v":
        _ = IVFEntry(input.bytes, codeByteCount: 8)
        guard let block = IVFBlock(input.bytes, codeByteCount: 8) else { break }
        for place in 0..<block.count { _ = (block.place(of: block.key(at: place)), block.factors(at: place)) }
    case "m":
        let line = "xxh3 \(Hex.string(nexa_xxh3(input.bytes.baseAddress, input.bytes.count, 0)))\n"
        guard let manifest = try? BackupManifest(decoding: input.array + line.utf8) else { break }
        _ = (manifest.objects, manifest.checkpoint.byteCount, Moment.text(manifest.takenAt))
        precondition((try? BackupManifest(decoding: manifest.encoded())) == manifest)
    case "h":
        guard let header = segmentHeader(input.array) else { break }
        precondition(segmentHeader(header.encoded().dropLast(8)) == header)
    case "s": try? readSegment(input.array)
    case "n":
        _ = (SegmentName(key: input.text), SegmentName.headEpoch(input.text), BackupName(input.text), LeaseRecord(input.array))
        if let step = ClockStep(key: input.text) { precondition(ClockStep(key: step.key)?.description == step.description) }
    case "k": _ = try? EncryptionKey(input.array, path: "")
    case "e": try? readEncrypted(input.array)
    default: return -1
    }
    return 0
}

private func checksum(_ bytes: [UInt8], seed: UInt64 = 0) -> [UInt8] { littleEndian(nexa_xxh3(bytes, bytes.count, seed)) }

private func segmentHeader(_ bytes: [UInt8]) -> SegmentHeader? {
    try? (bytes + checksum(bytes)).withUnsafeBytes { try SegmentHeader(decoding: $0) }
}

/// `bytes` has a header of one epoch, a block's raw and stored length in a byte each, and the rest.
private func readSegment(_ bytes: [UInt8]) throws {
    guard bytes.count >= 130, var header = segmentHeader(Array(bytes[..<128])) else { return }
    let lengths = UInt64(bytes[128]) | UInt64(bytes[129]) << 32
    var rest = Array(bytes[130...])
    if bytes[128] == bytes[129], rest.count >= ReplicatedRecord.headerByteCount {
        // An uncompressed block gets the hashes of a single record.
        let hash = nexa_xxh3(Array(rest[8..<40]), 32, rest[40...].withUnsafeBytes(RecordHeader.payloadHash))
        rest.replaceSubrange(..<8, with: littleEndian(hash))
        header.chain = LogChain.advanced(header.previousChain, by: hash)
    }
    let file = header.encoded() + littleEndian(lengths) + checksum(Array(rest.prefix(Int(bytes[129]))), seed: lengths) + rest
    let files = ScratchFileSystem(over: PosixFileSystem())
    let store = DirectoryStore(scratch + "/repository", fileSystem: files)
    guard let repository = try? BackupRepository.openOrCreate(store, fileSystem: files),
        (try? file.withUnsafeBytes { try store.put(header.name.key, $0) }) != nil
    else { preconditionFailure("the repository is in memory") }
    _ = try ArchivedSegment(header.name, in: repository).read(1...LSN.max) { _, _, _ in true }
}

/// `bytes` has blocks with the word CHECKSUM in place of each checksum. The last is the meta-index.
private func readTable(_ bytes: [UInt8]) throws {
    var (file, footer) = ([UInt8](), TableFooter())
    footer.fileContext = 1
    // The last byte is the highest of the raw length, which may exceed the fuzzer's memory limit.
    for block in bytes.split(separator: Array("CHECKSUM".utf8)) where block.last == 0 {
        footer.metaIndex = BlockHandle(offset: UInt64(file.count), byteCount: UInt32(block.count + 8))
        file += Array(block) + checksum(Array(block), seed: footer.fileContext ^ footer.metaIndex.offset)
    }
    file += footer.encode(fileByteCount: UInt64(file.count + TableFooter.byteCount))
    try withFile(file) { _ = try TableOpening(path: "", file: $0, expecting: nil).metadata() }
}

/// Encrypts an object and alters it by XOR with `mask`. Only an unaltered object may be readable.
private func readEncrypted(_ mask: [UInt8]) throws {
    let key = try EncryptionKey([UInt8](repeating: UInt8(ascii: "0"), count: 64), path: "")
    let (header, cipher) = EncryptedFormat.begin("o", key: key)
    let plaintext: [UInt8] = [1, 2, 3, 4]
    var object = header
    plaintext.withUnsafeBytes { cipher.seal($0, index: 0, isLast: true, to: &object) }
    var altered: [UInt8] = zip(object, mask).map { $0 ^ $1 } + mask.dropFirst(object.count)
    if altered.count >= header.count { altered[56..<64] = Digest.sha256(Array(altered[..<56])).prefix(8) }
    try withFile(altered) { file in
        let read = try? EncryptedFile(file, objectKey: "o", key: key, location: "").readBytes(4, at: 0)
        precondition(read == (altered == object ? plaintext : nil))
    }
}

private func withFile(_ bytes: [UInt8], _ body: (any File) throws -> Void) throws {
    let file = try PosixFileSystem().open(writeScratchFile("file", bytes), .read)
    defer { file.closeOrLog() }
    try body(file)
}
