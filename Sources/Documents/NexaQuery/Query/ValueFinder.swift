import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// Finds documents by one value of an indexed field, as `{"email": "ann@example.com"}` does. This is by far the most common
/// query, and for a few documents most of its cost would be the plan and the cursor. All other queries need a `QueryCursor`,
/// which gives the same answers.
///
/// With a compound index or a sort, the planner decides: `adoptPlan` takes over a cached plan that
/// only reads the value's entries forward.
///
/// It never waits for the disk. Owned by a worker, and reused from query to query: `find`, then `appendDocuments`.
package final class ValueFinder {
    /// The most documents that are found this way.
    private static let countMax = 32
    /// The most bytes of documents. A larger answer needs a cursor, which sends it in parts as fast as the client takes them.
    private static let byteCountMax = 64 << 10
    private static let keyByteCountMax = IndexEntry.prefixByteCount + Int(NEXA_ORDER_BYTES_MAX)

    private let engine: Engine
    private let clock: WallClock
    private let reader: Reader
    private let entries = ShortRange()
    private var documents = MultiGet()
    private var snapshot: Snapshot?
    /// That of the last query, if `find` had no plan for it.
    private var unplannedShape: QueryShape?
    /// Engine keys of documents, back to back.
    private let keys = UnsafeMutableRawPointer.allocate(
        byteCount: countMax * (Collection.prefixByteCount + NameRules.keyByteCountMax), alignment: 16)

    /// Documents that were found.
    package private(set) var count = 0
    /// The position that is read.
    package var lsn: LSN { snapshot?.lsn ?? 0 }
    /// After `appendDocuments`: the result is the same at every position from this one up to `lsn`.
    package private(set) var newestLSN: LSN = 0

    package init(_ store: DocumentStore) {
        (engine, clock) = (store.engine, store.clock)
        reader = engine.makeReader(mayBlock: false)
        reader.release()
    }

    deinit { keys.deallocate() }

    /// Releases the engine's memory between two queries.
    private func release() {
        snapshot = nil
        if documents.count > 0 { documents.removeAll() }
        reader.release()
    }

    /// Looks up the entries. False: a `QueryCursor` is needed, because this is another kind of query, there are more than
    /// `countMax` documents, or the disk is needed.
    package func find(_ collection: Collection, _ spec: QuerySpec, countMax: Int = .max) throws(DocumentError) -> Bool {
        unplannedShape = nil
        guard collection.hasKeptIndexes, spec.asksForMatchesAlone,
            let (field, value) = Self.equality(spec.filter)
        else { return false }
        if let deadline = spec.deadline, MonotonicClock.nanoseconds() >= deadline { return false }
        let snapshot = engine.makeSnapshot(atLeast: spec.atLeast)
        // An older write may not be in the memtable yet: index entries and documents would be of different states.
        guard snapshot.lsn <= engine.appliedLSN else { return false }
        defer { if self.snapshot == nil { release() } }
        do throws(DocumentError) {
            guard let index = try index(of: field, spec, in: collection, at: snapshot.lsn),
                Self.isStored(field, value, spec),
                try readEntries(of: value, in: index, limit: spec.limit ?? .max, at: snapshot.lsn),
                min(entries.count, spec.limit ?? .max) <= min(countMax, Self.countMax)
            else { return false }
            index.header.noteUse(at: WallClock.system.microseconds())
        } catch {
            if error.deferral == .offload { return false }
            throw error
        }
        self.snapshot = snapshot
        count = min(entries.count, spec.limit ?? .max)
        return true
    }

    /// `cursor` is that of the query which `find` has just declined. Only a plan that holds for any
    /// value and any documents is adopted; `find` checks the index's facts each time.
    package func adoptPlan(of cursor: QueryCursor) {
        guard let shape = unplannedShape.take(), let run = cursor.cachedRun, run.isDense, !run.path.order.isBackward,
            run.path.order.tieFieldCount == nil, !run.index.isMultikey,
            run.index.keys.allSatisfy({ !$0.path.isID && ComputedFields(path: $0.path.text).isEmpty })
        else { return }
        run.index.index?.plans.insert(shape)
    }

    /// Appends the list of the documents. False, with a part of it appended: a `QueryCursor` is needed.
    package func appendDocuments(_ collection: Collection, shape: DocumentShape, to output: OutputBytes) throws(DocumentError)
        -> Bool
    {
        defer { release() }
        let byteCountMax = output.byteCount + Self.byteCountMax
        let ttlFilter = TTLFilter(of: collection, clock)
        newestLSN = entries.newestLSN
        output.writeArrayHeader(count)
        if count > 1 {
            documents.begin(count)
            var offset = 0
            for place in 0..<count {
                guard let key = documentKey(at: place) else { return false }
                documents.setKey(engineKey(key, in: collection, at: offset), at: place)
                offset += Collection.prefixByteCount + key.count
            }
            documents.run(engine, at: lsn)
        }
        for place in 0..<count {
            guard let key = documentKey(at: place) else { return false }
            let view: DocumentView?
            if count > 1, case .value(let stored) = documents[place] {
                view = DocumentView(key: key, value: stored.bytes, lsn: stored.lsn)
            } else {
                do throws(DocumentError) { view = try read(key, in: collection, at: lsn) } catch {
                    if error.deferral == .offload { return false }
                    throw error
                }
            }
            guard let view, output.byteCount + view.bytes.count < byteCountMax, ttlFilter?.includes(view.bytes) ?? true
            else { return false }
            newestLSN = max(newestLSN, view.lsn)
            view.rebased(on: collection.revisionBase).append(to: output, shape: shape)
        }
        return true
    }

    /// Nil: the entry is damaged.
    @inline(__always)
    private func documentKey(at place: Int) -> UnsafeRawBufferPointer? {
        IndexEntry.documentKey(entries.key(place), entries.value(place)).flatMap {
            $0.count <= NameRules.keyByteCountMax ? $0 : nil
        }
    }

    @inline(__always)
    private func engineKey(_ key: UnsafeRawBufferPointer, in collection: Collection, at offset: Int) -> UnsafeRawBufferPointer {
        collection.writePrefix(to: keys + offset)
        UnsafeMutableRawBufferPointer(start: keys + offset + Collection.prefixByteCount, count: key.count).copyMemory(from: key)
        return UnsafeRawBufferPointer(start: keys + offset, count: Collection.prefixByteCount + key.count)
    }

    @inline(__always)
    private func read(_ key: UnsafeRawBufferPointer, in collection: Collection, at lsn: LSN) throws(DocumentError)
        -> DocumentView?
    {
        let engineKey = engineKey(key, in: collection, at: 0)
        do throws(StorageError) {
            guard let stored = try reader.get(engineKey, hash: DocumentWorker.hash(engineKey), at: lsn) else { return nil }
            return DocumentView(key: key, value: stored.bytes, lsn: stored.lsn)
        } catch { throw DocumentError(error) }
    }

    // MARK: What is asked for

    /// The field and the value, if the filter compares one field with a text, number or truth value; nil for other filters.
    private static func equality(
        _ filter: UnsafeRawBufferPointer
    ) -> (field: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer)? {
        var reader = MessagePackReader(filter)
        guard reader.nextKind == .map, (try? reader.readMapHeader()) == 1, let field = try? reader.readStringBytes(),
            field.first != UInt8(ascii: "$")
        else { return nil }
        switch reader.nextKind {
        case .string, .int, .float, .bool: break
        default: return nil
        }
        guard let value = try? reader.readRawValue() else { return nil }
        return (field, value)
    }

    /// Whether the matches are exactly the documents that store this value in the field.
    private static func isStored(_ field: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, _ spec: QuerySpec) -> Bool {
        let subject = FilterSubject(documents: spec.shape)
        let computed = ComputedFields(path: field).intersection(subject.computedFields)
        if computed.isEmpty { return !subject.holdsTime(at: field) }
        return spec.collation.isBinary && value.kind == .string
    }

    /// An index that begins with this field and has an entry for every value that is not null.
    private func index(of field: UnsafeRawBufferPointer, _ spec: QuerySpec, in collection: Collection, at lsn: LSN)
        throws(DocumentError) -> Index?
    {
        let indexes = collection.secondaryIndexes
        for index in indexes where index.usableFrom <= lsn {
            guard index.definition.keys[0].path.text.withUnsafeBytes({ areEqual($0, field) }), index.definition.filter == nil,
                !index.definition.isGeospatial, index.definition.collation.agrees(with: spec.collation)
            else { continue }
            let facts = try index.facts(engine, reader, at: lsn)
            if index.definition.keys.count == 1, isAbsent(spec.sort), facts.contains(.isThere) { return index }
            guard facts.subtracting(.hasCutValues) == .isThere else { continue }
            let shape = unplannedShape.take() ?? Self.shape(field, spec, indexes, at: lsn)
            if index.plans.contains(shape) { return index }
            unplannedShape = shape
        }
        return nil
    }

    /// It includes the usable indexes, so that a new one is considered at once.
    private static func shape(_ field: UnsafeRawBufferPointer, _ spec: QuerySpec, _ indexes: [Index], at lsn: LSN) -> QueryShape {
        var seed = UInt64(spec.collation.code) << 9 | UInt64(spec.shape.rawValue) << 1 | (spec.limit == nil ? 0 : 1)
        for index in indexes where index.usableFrom <= lsn { seed = seed &* 0x100_0000_01B3 ^ UInt64(index.id) }
        return QueryShape(
            hash: nexa_xxh3(spec.sort.baseAddress, spec.sort.count, nexa_xxh3(field.baseAddress, field.count, seed)))
    }

    /// Reads the entries with this value. False: there are too many, or the value is too long to be whole in an entry.
    private func readEntries(of value: UnsafeRawBufferPointer, in index: Index, limit: Int, at lsn: LSN) throws(DocumentError)
        -> Bool
    {
        do throws(StorageError) {
            return try withUnsafeTemporaryAllocation(byteCount: 2 * Self.keyByteCountMax, alignment: 8) {
                room throws(StorageError) -> Bool in
                let lower = room.baseAddress!
                let upper = lower + Self.keyByteCountMax
                lower.storeBytes(of: index.id.bigEndian, as: UInt32.self)
                var isCut = false
                var count = nexa_order_collate(
                    value.baseAddress, value.count, index.definition.keys[0].isDescending, index.definition.collation.code,
                    (lower + IndexEntry.prefixByteCount).assumingMemoryBound(to: UInt8.self), &isCut)
                if isCut { return false }
                count += IndexEntry.prefixByteCount
                upper.copyMemory(from: lower, byteCount: count)
                let end: Int = KeySpace.makeUpperBound(UnsafeMutableRawBufferPointer(start: upper, count: count))
                let isRead = try reader.copy(
                    from: UnsafeRawBufferPointer(start: lower, count: count),
                    below: UnsafeRawBufferPointer(start: upper, count: end),
                    countMax: min(limit, Self.countMax) + 1, at: lsn, to: entries)
                // A truncated value in a later field may be out of order.
                return isRead && (entries.rest == nil || entries.count >= limit)
                    && (index.definition.keys.count == 1
                        || (0..<entries.count).allSatisfy { entries.key($0).count <= MatchOrder.keptByteCount })
            }
        } catch { throw DocumentError(error) }
    }
}

extension QuerySpec {
    /// All matches, or the first of them, whole.
    fileprivate var asksForMatchesAlone: Bool {
        hint == nil && page == nil && skip == 0 && (limit ?? 1) > 0 && isAbsent(projection)
    }
}

private func isAbsent(_ value: UnsafeRawBufferPointer) -> Bool { value.isEmpty || value[0] == 0xC0 }
