import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// READ and MULTI_READ.
extension DocumentWorker {
    /// Keys of one MULTI_READ.
    package static let multiReadKeyCountMax = 10_000

    /// The document of `key` as of `lsn`; nil if there is none.
    @inline(__always)
    package func read(
        _ collection: Collection, key: UnsafeRawBufferPointer, at lsn: LSN, mayBlock: Bool, transaction: Transaction?
    ) throws(DocumentError) -> DocumentView? {
        let found = try read(collection.id, key: key, at: lsn, mayBlock: mayBlock, transaction: transaction)?
            .rebased(on: collection.revisionBase)
        guard let found, collection.hasTTL, let ttl = collection.ttl else { return found }
        return ttl.isExpired(found.bytes, at: store.expiryMicroseconds(in: transaction)) ? nil : found
    }

    /// As above, by the id of a collection whose documents never expire. The result has no revision.
    package func read(
        _ collectionID: UInt32, key: UnsafeRawBufferPointer, at lsn: LSN, mayBlock: Bool, transaction: Transaction?
    ) throws(DocumentError) -> DocumentView? {
        guard NameRules.isValidKey(key) else { return nil }
        return try stored(engineKey(collectionID, key), at: lsn, mayBlock: mayBlock, transaction: transaction)
    }

    /// Appends a MessagePack list with a document, or nil, for each id in the list `keys`; answers how many were found. On an
    /// error the output is as before. RESULT_TOO_LARGE when the list would grow beyond `byteCountMax`.
    package func multiRead(
        _ collection: Collection, keys: UnsafeRawBufferPointer, at lsn: LSN, shape: DocumentShape, mayBlock: Bool,
        byteCountMax: Int = DocumentSplice.documentByteCountMax, into output: OutputBytes, transaction: Transaction?
    ) throws(DocumentError) -> Int {
        let start = output.byteCount
        do throws(DocumentError) {
            return try appendAll(collection, keys, lsn, shape, mayBlock, byteCountMax, output, transaction: transaction)
        } catch {
            output.truncate(to: start)
            throw error
        }
    }

    private func appendAll(
        _ collection: Collection, _ keys: UnsafeRawBufferPointer, _ lsn: LSN, _ shape: DocumentShape, _ mayBlock: Bool,
        _ byteCountMax: Int, _ output: OutputBytes, transaction: Transaction?
    ) throws(DocumentError) -> Int {
        var reader = MessagePackReader(keys)
        guard let count = try? reader.readArrayHeader() else {
            throw DocumentError(.badRequest, "'keys' must be an array of ids", details: [.init("field", "keys")])
        }
        guard count <= Self.multiReadKeyCountMax else {
            throw DocumentError(.tooLarge, "MULTI_READ takes at most \(Self.multiReadKeyCountMax) keys, not \(count)")
        }
        let start = output.byteCount
        var found = 0
        beginWrite()
        output.writeArrayHeader(count)
        for index in 0..<count {
            let rest: MessagePackReader = reader
            guard let key = nextKey(&reader, idScratch) else {
                var wrong: MessagePackReader = rest
                let types: String = DocumentKey.types(unlike: (try? wrong.readRawValue()) ?? .none)
                throw DocumentError(
                    .badRequest, "Each of 'keys' must be \(types)", details: [.init("path", .string("keys.\(index)"))]
                )
            }
            let document: DocumentView?
            do throws(DocumentError) {
                document = try read(collection, key: key, at: lsn, mayBlock: false, transaction: transaction)
            } catch {
                guard error.deferral == .offload, mayBlock else { throw error }
                loadBlocks(of: rest, count: count - index, in: collection, at: lsn)
                document = try read(collection, key: key, at: lsn, mayBlock: true, transaction: transaction)
                // A wait for the disk counts as much as any amount of work.
                try context.check(now: MonotonicClock.nanoseconds(), deadline: nil)
            }
            if let document {
                // The output exists twice while it doubles.
                try budget.reserve(.document, 2 * (output.byteCount - start) + document.bytes.count)
                try budget.spend(1 + document.bytes.count >> 10)
                document.append(to: output, shape: shape)
                found += 1
            } else {
                output.writeNil()
            }
            guard output.byteCount - start <= byteCountMax else {
                throw DocumentError(
                    .resultTooLarge, "The documents exceed \(byteCountMax) bytes: request fewer keys at a time")
            }
        }
        return found
    }

    @inline(__always)
    private func nextKey(_ list: inout MessagePackReader, _ scratch: UnsafeMutableRawPointer) -> UnsafeRawBufferPointer? {
        if list.nextKind == .string { return try? list.readStringBytes() }
        return (try? list.readRawValue()).flatMap { DocumentKey.key(of: $0, scratch: scratch) }
    }

    /// Reads the blocks of the next keys of a list in parallel.
    @inline(never)
    private func loadBlocks(of list: MessagePackReader, count: Int, in collection: Collection, at lsn: LSN) {
        var list: MessagePackReader = list
        engine.loadBlocks(at: lsn) { batch in
            for _ in 0..<min(count, BlockBatch.countMax) {
                guard !batch.isFull, let key = nextKey(&list, operationScratch) else { return }
                if NameRules.isValidKey(key) { batch.add(engineKey(collection, key)) }
            }
        }
    }
}
