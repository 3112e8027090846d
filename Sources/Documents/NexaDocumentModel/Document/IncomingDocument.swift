import NexaWire

/// What one walk over a client's document finds out: everything that CREATE needs to know before it splices.
///
/// Fields that the server keeps itself (`_id`, `_created_at`, `_updated_at`) are dropped from their place; their names come
/// first in the stored document. All offsets count from the start of `bytes`.
package struct IncomingDocument {
    /// The times whose names are refused, for the feature `verbatim`, where no field may vanish.
    package enum ReservedTimes {
        case none, both
        /// The rows of a pipeline may have `_created_at`: one that rewrites a collection has put it back.
        case updatedAt
    }

    package private(set) var bytes: UnsafeRawBufferPointer
    let fieldCount: Int
    let bodyStart: Int
    /// Value of `_id`, unless nil.
    package private(set) var idValue = UnsafeRawBufferPointer.none
    private var hasNullID = false
    private var hasIDField = false
    package private(set) var vectorValue = UnsafeRawBufferPointer.none
    /// Entries that are not copied, in their order: at most `_id` and the two times, as no key
    /// stands twice in a map.
    private var dropped = InlineArray<3, Range<Int>>(repeating: 0..<0)
    private var droppedCount = 0
    /// There is a `_rev`, which a response may have added.
    package private(set) var hasRevision = false
    private var hasTimes = false
    package var times = SuppliedTimes()
    /// The document is a marker, which only asks for its collection to be created.
    package private(set) var isMarker = false
    package private(set) var markerDimensions: Int?

    /// Walks `document`. BAD_REQUEST if it is not a map, or has a time that cannot be stored.
    /// `isAlone` false: more bytes may follow the document, and `bytes` ends with it.
    package init(
        _ document: UnsafeRawBufferPointer, takesMarkers: Bool = false, reserved: ReservedTimes = .none, isAlone: Bool = true
    ) throws(DocumentError) {
        guard var walk = FieldWalk(document) else {
            throw DocumentError(.badRequest, "A document must be an object")
        }
        bytes = document
        fieldCount = walk.fieldCount
        bodyStart = walk.bodyStart
        while walk.next() {
            // All names that matter start with one of three letters.
            switch walk.name.first {
            case UInt8(ascii: "_"): visitReserved(walk, takesMarkers: takesMarkers)
            case UInt8(ascii: "i") where walk.isNamed("id"): hasIDField = true
            case UInt8(ascii: "v") where walk.isNamed("vector"): vectorValue = walk.value
            default: break
            }
        }
        guard walk.isWhole || (!isAlone && walk.remaining == 0), droppedCount <= dropped.count else {
            throw DocumentError(.badPayload, "The document is not well-formed MessagePack")
        }
        if !isAlone { bytes = UnsafeRawBufferPointer(rebasing: document[..<walk.position]) }
        // A marker is not stored, and its `_created_at` is a number.
        if hasTimes, !isMarker { try readTimes(reserved) }
    }

    @inline(never)
    private mutating func readTimes(_ reserved: ReservedTimes) throws(DocumentError) {
        for index in 0..<droppedCount {
            var reader = MessagePackReader(bytes, position: dropped[index].lowerBound)
            guard let name = try? reader.readStringBytes(), !name.elementsEqual("_id".utf8) else { continue }
            if reserved == .both || (reserved == .updatedAt && name.elementsEqual("_updated_at".utf8)) {
                throw StoredLayout.reservedName(name.text, .badRequest)
            }
            let value = UnsafeRawBufferPointer(rebasing: bytes[reader.position..<dropped[index].upperBound])
            _ = try times.take(name, value, .badRequest)
        }
    }

    @inline(never)
    private mutating func visitReserved(_ walk: FieldWalk, takesMarkers: Bool) {
        if walk.isNamed("_id") {
            drop(walk)
            if walk.value[0] != 0xC0 { idValue = walk.value } else { hasNullID = true }
        } else if walk.isNamed("_created_at") || walk.isNamed("_updated_at") {
            drop(walk)
            hasTimes = true
        } else if walk.isNamed("_rev") {
            hasRevision = true
        } else if takesMarkers, walk.isNamed("_nexadb_collection_marker") || walk.isNamed("_collection_init") {
            if walk.value[0] == 0xC3 { isMarker = true }
        } else if walk.isNamed("_vector_dimensions") {
            var reader = MessagePackReader(walk.value)
            if let count = try? reader.readInt64() { markerDimensions = Int(count) }
        }
    }

    private mutating func drop(_ walk: FieldWalk) {
        if droppedCount < dropped.count { dropped[droppedCount] = walk.entryStart..<walk.position }
        droppedCount += 1
    }

    /// The key that the document brings along as `_id`. No bytes if it brings none.
    /// `scratch`: as for `DocumentKey.key`. `_id: null` is refused unless `allowsNull`: the request
    /// names the key elsewhere, or is an insert of the plain dialect, whose object mappers send it.
    package func givenKey(_ scratch: UnsafeMutableRawPointer, allowsNull: Bool = false) throws(DocumentError)
        -> UnsafeRawBufferPointer
    {
        guard idValue.count > 0 else {
            if hasNullID, !allowsNull { throw Self.nullID }
            return .none
        }
        guard let key = DocumentKey.key(of: idValue, scratch: scratch) else { throw Self.notAnID("_id", idValue) }
        try Self.checkKey(key)
        return key
    }

    /// As `givenKey`, as a copy; nil if the document brings none.
    package func copyOfGivenKey() throws(DocumentError) -> [UInt8]? {
        try withUnsafeTemporaryAllocation(byteCount: DocumentKey.scratchByteCount, alignment: 1) {
            scratch throws(DocumentError) in
            let key: UnsafeRawBufferPointer = try givenKey(scratch.baseAddress!)
            return key.isEmpty ? nil : Array(key)
        }
    }

    private static var nullID: DocumentError {
        DocumentError(
            .badRequest, "'_id' is the document key and cannot be null: omit it to have one generated",
            details: [.init("path", "_id")])
    }

    package static func notAnID(_ name: String, _ value: UnsafeRawBufferPointer) -> DocumentError {
        var walk: FieldWalk? = FieldWalk(value)
        let isJSON: Bool =
            walk?.next() == true
            && ["$oid", "$uuid", "$numberLong", "$numberInt", "$numberDouble", "$numberDecimal"].contains(walk?.name.text)
        let hint: String = isJSON ? ": use the type of the client library, not its Extended JSON" : ""
        return DocumentError(
            .badRequest, "'\(name)' is the document key and must be \(DocumentKey.types(unlike: value))\(hint)",
            details: [.init("path", .string(name))])
    }

    package static func checkKey(_ key: UnsafeRawBufferPointer) throws(DocumentError) {
        guard NameRules.isValidKey(key) else {
            throw DocumentError(
                .badRequest, "A key must be 1 to \(NameRules.keyByteCountMax) bytes, not \(key.count)",
                details: [.init("field", "key")])
        }
    }

    /// Lists the runs of bytes that are kept: what lies between the dropped entries. Returns the
    /// flags of the document.
    @inline(__always)
    package func collectRuns(into splice: inout DocumentSplice) -> DocumentFlags {
        splice.begin()
        forEachRun { splice.append($0, fieldCount: 0) }
        splice.append(.none, fieldCount: keptFieldCount)
        return flags
    }

    @inline(__always)
    package func forEachRun(_ body: (UnsafeRawBufferPointer) -> Void) {
        var start = bodyStart
        for index in 0..<droppedCount {
            body(UnsafeRawBufferPointer(rebasing: bytes[start..<dropped[index].lowerBound]))
            start = dropped[index].upperBound
        }
        body(UnsafeRawBufferPointer(rebasing: bytes[start...]))
    }

    /// Entries that are kept.
    package var keptFieldCount: Int { fieldCount - droppedCount }

    package var flags: DocumentFlags {
        var flags: DocumentFlags = []
        if hasIDField { flags.insert(.ownID) }
        if vectorValue.count > 0 { flags.insert(.vector) }
        return flags
    }
}
