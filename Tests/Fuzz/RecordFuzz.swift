// What a node or a witness stores besides documents: catalog records, text index manifests, vector
// centroids, remembered results, channels, rollback files and cluster state. Also requests to a
// witness, sealed frames, the bounds of an index scan and the times in a TTL index.

import CSupport
import Logging
import NexaDocumentModel
import NexaIndexes
import NexaSystem
import NexaWAL
import NexaWire

@testable import NexaCluster
@testable import NexaDocuments
@testable import NexaQuery
@testable import NexaReplication
@testable import NexaStorage
@testable import NexaTextIndex
@testable import NexaVectorIndex
@testable import NexaWitness

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzRecord(_ data: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    guard let input = Input(data, count) else { return -1 }
    switch input.letter {
    case "c": input.packed.withUnsafeBytes(readCatalogRecord)
    case "t": try? readTextManifest(input.packed)
    case "v": try? readCentroids(input.packed)
    case "o": input.packed.withUnsafeBytes(readOutcome)
    case "n": roundTrip(input.array, { try? ChannelRecord(decoding: $0) }, \.encoded)
    case "z": readTime(input.bytes)
    case "r": try? readRollbackFile(input.array)
    case "h": roundTrip(sealed("NXCOORD\n", input.array), CoordinationFile.decode, CoordinationFile.encode)
    case "s":
        // A name that is not UTF-8 grows when it is repaired, so it may be cut when it is written.
        guard let slots = sealed("NXSLOTS\n", input.array).withUnsafeBytes(SlotFile.decode),
            slots.allSatisfy({ $0.name.utf8.count <= ReplicationSlot.nameByteCountMax })
        else { break }
        precondition(SlotFile.encode(slots).withUnsafeBytes(SlotFile.decode) == slots)
    case "m":
        roundTrip(sealed("NXMEMBR\n", input.packed), MembersFile.decode, MembersFile.encode)
        roundTrip(input.packed, { try? StoredTopology(decoding: $0) }, { $0.value.encoded() })
        roundTrip(input.packed, { try? DirectoryOwner(decoding: $0) }, { $0.value.encoded() })
    case "l":
        guard let record = LeadershipRecord(text: input.text) else { break }
        let cluster = ClusterConfiguration(members: [Member(name: "a", address: "a:1")])
        precondition(LeadershipRecord(text: record.text(cluster)) == record)
    case "w": try? askWitness(input.packed, stored: littleEndian(UInt64(1)))
    case "W":
        guard let value = WitnessRecords.decode(sealed("NXSHARE\n", input.array)) else { break }
        precondition(WitnessRecords.decode(WitnessRecords.encode(value)) == value)
        let request: MessagePackValue = ["name": "a", "version": .uint(value.version), "value": .binary([])]
        try? askWitness(request.encoded(), stored: input.array)
    case "f":
        let frame = input.array + littleEndian(nexa_xxh3(input.bytes.baseAddress, input.bytes.count, 0).byteSwapped)
        frame.withUnsafeBytes { bytes in
            guard case .frame(let sealed) = FrameParser(acceptedFlags: FrameFlags(rawValue: .max)).step(bytes),
                let opened = FrameSeal.open(sealed, in: bytes)
            else { return }
            precondition(Array(opened.payload) == sealed.payload.dropLast(8))
        }
    case "b":
        for isCollated in [false, true] {
            // Bounds come from validated filters, whose nesting is limited.
            var reader = EncodedValueReader(Array(input.bytes.prefix(200)), isCollated: isCollated)
            _ = (reader.textBeginning, reader.next()?.encoded())
        }
    default: return -1
    }
    return 0
}

private let engine: Engine = {
    var options = EngineOptions.documents(memoryByteCount: 64 << 20)
    options.segmentByteCount = 1 << 20
    do { return try Engine.open(directory: scratch, fileSystem: PosixFileSystem(), options: options) } catch {
        preconditionFailure("\(error)")
    }
}()
private let methods = IndexAccessMethods.builtIn(engine)
private let indexID = KeySpace.indexBit | 2

private func roundTrip<Value: Equatable>(
    _ bytes: [UInt8], _ decode: (UnsafeRawBufferPointer) -> Value?, _ encode: (Value) -> [UInt8]
) {
    if let value = bytes.withUnsafeBytes(decode) { precondition(encode(value).withUnsafeBytes(decode) == value) }
}

private func sealed(_ magic: String, _ payload: [UInt8]) -> [UInt8] {
    let bytes = Array(magic.utf8) + payload
    return bytes + littleEndian(nexa_xxh3(bytes, bytes.count, 0))
}

private func commit(_ fill: (WriteBatch) -> Void) {
    let batch = WriteBatch(reserve: 256)
    fill(batch)
    precondition((try? engine.commit(batch, durability: .os)) != nil)
}

private func put(_ value: [UInt8], as key: [UInt8]) {
    commit { batch in key.withUnsafeBytes { key in value.withUnsafeBytes { TextKey.put($0, as: key, to: batch) } } }
}

private func readCatalogRecord(_ value: UnsafeRawBufferPointer) {
    roundTrip(Array(value), { User(name: "u", storedValue: $0) }, \.storedValue)
    roundTrip(Array(value), { (try? MessagePackValue(decoding: $0)).flatMap(RecallRecord.init) }, { $0.stored.encoded() })
    _ = CatalogRecord.bytes(of: 1).withUnsafeBytes { CatalogLoader.collection(id: $0, value: value, namedAt: 1)?.options }
    for method in methods.all {
        for id in [indexID, .max] {
            let key: [UInt8] = [0, 0, 0, 0, type(of: method).tag] + CatalogRecord.bytes(of: id)
            guard let index = key.withUnsafeBytes({ methods.index(key: $0, value: value, at: 1) }) else { continue }
            _ = (index.definitionFields, (index as? Index).flatMap { TTLPolicy([$0]) }?.isExpired(value, at: 1 << 50))
            index.removeKeys(from: WriteBatch(reserve: 256))
        }
    }
}

/// A TTL index finds an expired string by the prefix that its layout gives for its time.
private func readTime(_ text: UnsafeRawBufferPointer) {
    guard let (date, offset) = Timestamp.parse(text), let layout = TimeLayout(text, offset: offset ?? 0) else { return }
    let prefix = layout.prefix(at: date.seconds)
    // The sweep asks only for the prefixes of the present.
    if (0..<1 << 33).contains(date.seconds) { precondition(text.starts(with: prefix.utf8)) }
}

private func readTextManifest(_ value: [UInt8]) throws {
    let header = IndexHeader(id: indexID, collectionID: 1, createdAt: 0, tag: TextAccessMethod.tag, methodPosition: 2)
    let index = TextIndex(header, try TextIndexDefinition(keys: "t", text: [:]), TextIndexOptions())
    put(value, as: TextKey.prefix(.manifest, of: indexID))
    guard let manifest = try TextManifest.read(index, engine.makeReader(), at: .max) else { preconditionFailure() }
    commit { manifest.put(of: index, to: $0) }
    precondition((try? TextManifest.read(index, engine.makeReader(), at: .max))?.segments == manifest.segments)
}

/// The header's extra field `page` is the content of two pages.
private func readCentroids(_ header: [UInt8]) throws {
    let id = indexID + 1
    guard case .binary(let page)? = try header.withUnsafeBytes({ try MessagePackValue(decoding: $0) })["page"] else { return }
    put(header, as: IVFKey.header(of: id))
    for number in 0..<2 { put(page, as: IVFKey.page(number, of: id)) }
    guard let table = try CentroidTable.load(id, engine.makeReader(), at: .max) else { preconditionFailure() }
    // Bytes are compared because NaN is not equal to itself.
    let stored = MessagePackValue.map(table.header.entries)
    precondition(CentroidTable.Header(stored: stored).map { MessagePackValue.map($0.entries).encoded() } == stored.encoded())
    _ = table.header.depths.depth(.balanced, wanted: 2000, vectorCount: table.trainedCount, partitionCount: table.partitionCount)
    let vector = PreparedVector()
    guard table.prepareQuery([Float](repeating: 1, count: table.header.dimensions), into: vector) else { return }
    precondition(table.place(of: table.partition(of: vector)) != nil)
}

/// What a write leaves behind for its retries and for change streams.
private func readOutcome(_ bytes: UnsafeRawBufferPointer) {
    roundTrip(Array(bytes), { FilterChangeProgress($0, lsn: 1) }, { withExtendedLifetime($0.encoded()) { Array($0.bytes) } })
    _ = (RememberedOperation(StoredValue(bytes: bytes, lsn: 1)), IdempotencyRecord.period(bytes))
    _ = (ChangeNote.removed(in: bytes, fieldCount: 0), ChangeNote.drop(in: bytes), ChangeNote.restoreTime(in: bytes))
    var reader = MessagePackReader(bytes)
    var arena = ByteArena()
    _ = try? BatchKeys(decoding: &reader, into: &arena)
    _ = try? [BatchItemError](decoding: &reader)
}

/// Corrects the hashes of the records, the trailer and the header, and the length of the trailer.
private func readRollbackFile(_ bytes: [UInt8]) throws {
    guard bytes.count >= RollbackFile.headerByteCount else { return }
    var file = bytes
    file.withUnsafeMutableBytes { file in
        let start = file.baseAddress!
        var (offset, chain): (Int, UInt64) = (RollbackFile.headerByteCount, ByteOrder.loadLE(start, at: 64))
        let end = offset + Int(min(ByteOrder.loadLE(start, at: 56, as: UInt64.self), UInt64(file.count - offset)))
        while end - offset >= ReplicatedRecord.headerByteCount {
            // The format allows a raw length above the fuzzer's memory limit.
            file[offset + 31] = 0
            let stored = Int(ByteOrder.loadLE(start, at: offset + 24, as: UInt32.self))
            let payload = file[offset + ReplicatedRecord.headerByteCount..<end].prefix(stored)
            let hash = nexa_xxh3(start + offset + 8, 32, RecordHeader.payloadHash(UnsafeRawBufferPointer(rebasing: payload)))
            ByteOrder.storeLE(hash, to: start, at: offset)
            (offset, chain) = (payload.endIndex, LogChain.advanced(chain, by: hash))
        }
        ByteOrder.storeLE(chain, to: start, at: 72)
        ByteOrder.storeLE(UInt64(file.count - end), to: start, at: 96)
        ByteOrder.storeLE(nexa_xxh3(start + end, file.count - end, 0), to: start, at: 104)
        ByteOrder.storeLE(nexa_xxh3(start, 120, 0), to: start, at: 120)
    }
    roundTrip(file, { try? RollbackFile($0, path: "") }, { $0.encoded() })
    _ = try RollbackFile.read(writeScratchFile("file.nxr", file), fileSystem: PosixFileSystem()).recordCount
}

/// The witness is in memory, and has the record `a`.
private func askWitness(_ request: [UInt8], stored: [UInt8]) throws {
    let request = try request.withUnsafeBytes { try MessagePackValue(decoding: $0) }
    let files = ScratchFileSystem(over: PosixFileSystem())
    try files.replace(scratch + "/witness/a.record", with: sealed("NXSHARE\n", stored))
    let service = WitnessService(
        records: try WitnessRecords(directory: scratch + "/witness", fileSystem: files), password: "secret",
        logger: Logger(label: "") { _ in SwiftLogNoOpLogHandler() })
    precondition(((try? service.logIn(request, address: [])) != nil) == (request["password"] == "secret"))
    _ = (try service.answer(request), service.status)
}
