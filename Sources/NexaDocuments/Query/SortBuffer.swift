import CSupport
import NexaStorage
import NexaWire

/// The documents that a sorted query holds: all matches, or with a limit only the best `capacity` so far.
///
///     documents   one in each slot
///     values      for each slot and sort key: where in the document the value lies that is compared
///     heap        slots; worst on top while collecting with a capacity, best on top while popping
///
/// Documents with equal keys are ordered by their `_id`, so the order is total. Memory is bounded by `byteCountMax`; beyond it
/// there is an error that says how to change the request.
struct SortBuffer: ~Copyable {
    private enum Kind {
        case emptyArray, missing, value
    }

    /// A sort value: its class, and where it lies within the document.
    private struct HeldValue {
        var kind = Kind.missing
        var offset = 0
        var byteCount = 0
    }

    private let spec: SortSpec
    /// Only what comes behind this in the order is taken.
    private let start: PagePosition?
    private let capacity: Int
    private let byteCountMax: Int
    private var documents = HeldDocuments()
    private var values: ContiguousArray<HeldValue> = []
    private var heap: ContiguousArray<Int32> = []
    private var candidate: ContiguousArray<HeldValue>
    private var lastPopped = 0

    /// The computed fields among the keys. With `_rev`, each held document is followed by its LSN.
    private let computed: ComputedFields
    private var buffer: OutputBytes?
    private static let revisionByteCount = 9

    init(
        spec: SortSpec, computing available: ComputedFields = [], behind start: PagePosition? = nil, capacity: Int,
        byteCountMax: Int
    ) {
        self.spec = spec
        computed = spec.computedFields.intersection(available)
        self.start = start
        self.capacity = min(capacity, Int(Int32.max) - 1)
        self.byteCountMax = byteCountMax
        candidate = .init(repeating: HeldValue(), count: spec.keys.count)
    }

    /// Documents held.
    var count: Int { heap.count }

    // MARK: Collecting

    /// Takes a match, unless `capacity` better ones are held. RESULT_TOO_LARGE when memory is used up.
    mutating func offer(_ document: DocumentView) throws(DocumentError) {
        guard capacity > 0 else { return }
        for index in 0..<spec.keys.count { candidate[index] = heldValue(index, document.bytes) }
        let document = computed.isEmpty ? document : addingComputedValues(to: document)
        if let start, !isCandidate(document, behind: start) { return }
        if heap.count < capacity {
            try add(document)
        } else if isCandidateBetter(document, than: Int(heap[0])) {
            try replaceWorst(document)
        }
    }

    /// Fills in the sort values that `document` does not store, and returns the bytes that hold them.
    @inline(never)
    private mutating func addingComputedValues(to document: DocumentView) -> DocumentView {
        for index in candidate.indices where candidate[index].kind == .missing {
            let field = ComputedFields(path: spec.keys[index].path.text).intersection(computed)
            if field == .revision {
                candidate[index] = HeldValue(kind: .value, offset: document.bytes.count, byteCount: Self.revisionByteCount)
            } else if field == .id, var walk = FieldWalk(document.bytes), walk.next() {
                // `_id` is the first field.
                candidate[index] = HeldValue(kind: .value, offset: walk.valueStart, byteCount: walk.value.count)
            }
        }
        guard computed.contains(.revision) else { return document }
        let output = buffer ?? OutputBytes()
        buffer = output
        output.removeAll()
        output.append(document.bytes)
        output.appendU8(0xCF)
        output.appendBE(document.lsn)
        return DocumentView(key: document.key, bytes: output.bytes, flags: document.flags, lsn: document.lsn)
    }

    private func heldValue(_ index: Int, _ document: UnsafeRawBufferPointer) -> HeldValue {
        let key = spec.keys[index]
        switch key.path.sortValue(in: document, descending: key.isDescending) {
        case .emptyArray: return HeldValue(kind: .emptyArray)
        case .missing: return HeldValue()
        case .value(let bytes):
            return HeldValue(kind: .value, offset: bytes.baseAddress! - document.baseAddress!, byteCount: bytes.count)
        }
    }

    private mutating func add(_ document: DocumentView) throws(DocumentError) {
        let slot = documents.count
        try put(document, in: slot)
        values.append(contentsOf: candidate)
        heap.append(Int32(slot))
        if capacity < Int(Int32.max) - 1 { withHeap { heap, held in heap.siftLastUp { held.precedes($1, $0) } } }
    }

    private mutating func replaceWorst(_ document: DocumentView) throws(DocumentError) {
        let slot = Int(heap[0])
        try put(document, in: slot)
        for key in 0..<spec.keys.count { values[slot * spec.keys.count + key] = candidate[key] }
        withHeap { heap, held in heap.siftDown { held.precedes($1, $0) } }
    }

    private mutating func put(_ document: DocumentView, in slot: Int) throws(DocumentError) {
        let growth = documents.prepare(slot, for: document)
        if growth > 0 { try reserve(growth) }
        documents.put(document, in: slot)
    }

    private var slotByteCount: Int {
        HeldDocuments.slotByteCount + spec.keys.count * MemoryLayout<HeldValue>.stride + MemoryLayout<Int32>.stride
    }

    private mutating func reserve(_ byteCount: Int) throws(DocumentError) {
        if documents.wastedByteCount > documents.byteCount / 2 && documents.byteCount > 1 << 20 { documents.compact() }
        // Less is not worth a copy of all documents, which the next ones would need again.
        if !hasRoom(byteCount), documents.wastedByteCount > documents.byteCount / 8 { documents.compact() }
        guard hasRoom(byteCount) else {
            throw DocumentError(
                .resultTooLarge,
                "Sorting these matches needs more than \(byteCountMax >> 20) MiB: set a smaller limit or a narrower filter, "
                    + "or read unsorted")
        }
    }

    private func hasRoom(_ byteCount: Int) -> Bool {
        documents.byteCount + byteCount + documents.count * slotByteCount <= byteCountMax
    }

    // MARK: Popping

    /// Ends the collecting: from now on `popBest` answers.
    mutating func finish() {
        withHeap { heap, held in heap.makeHeap { held.precedes($0, $1) } }
    }

    /// Takes out the best document that is left; valid until the buffer is dropped.
    mutating func popBest() -> DocumentView? {
        guard let best = withHeap({ heap, held in heap.popTop { held.precedes($0, $1) } }) else { return nil }
        lastPopped = Int(best)
        let held = documents.document(lastPopped)
        guard computed.contains(.revision) else { return held }
        let bytes = UnsafeRawBufferPointer(rebasing: held.bytes.dropLast(Self.revisionByteCount))
        return DocumentView(key: held.key, bytes: bytes, flags: held.flags, lsn: held.lsn)
    }

    // MARK: Order

    private func isCandidate(_ document: DocumentView, behind start: PagePosition) -> Bool {
        start.bytes.withUnsafeBytes { bytes in
            for (index, range) in start.values.enumerated() {
                let value = range.map { HeldValue(kind: .value, offset: $0.lowerBound, byteCount: $0.count) }
                let order = compare(candidate[index], document.bytes, value ?? HeldValue(kind: .emptyArray), bytes, index)
                if order != 0 { return order > 0 }
            }
            return start.key.withUnsafeBytes { isBelow($0, document.key) }
        }
    }

    private func isCandidateBetter(_ document: DocumentView, than slot: Int) -> Bool {
        for index in 0..<spec.keys.count {
            let order = compare(
                candidate[index], document.bytes, values[slot * spec.keys.count + index], documents.bytes(slot), index)
            if order != 0 { return order < 0 }
        }
        return isBelow(document.key, documents.key(slot))
    }

    private func precedes(_ left: Int32, _ right: Int32) -> Bool {
        let (left, right) = (Int(left), Int(right))
        let count = spec.keys.count
        let leftDocument = documents.bytes(left)
        let rightDocument = documents.bytes(right)
        for index in 0..<count {
            let order = compare(values[left * count + index], leftDocument, values[right * count + index], rightDocument, index)
            if order != 0 { return order < 0 }
        }
        return isBelow(documents.key(left), documents.key(right))
    }

    private func compare(
        _ left: HeldValue, _ leftDocument: UnsafeRawBufferPointer, _ right: HeldValue, _ rightDocument: UnsafeRawBufferPointer,
        _ index: Int
    ) -> Int32 {
        let order =
            left.kind == .value && right.kind == .value
            ? nexa_mp_compare(
                leftDocument.baseAddress! + left.offset, left.byteCount, rightDocument.baseAddress! + right.offset,
                right.byteCount)
            : Self.compareWithMissing(left, leftDocument, right, rightDocument)
        return spec.keys[index].isDescending ? -order : order
    }

    /// At least one of the two has no value: an empty array sorts below everything, a missing field as null.
    private static func compareWithMissing(
        _ left: HeldValue, _ leftDocument: UnsafeRawBufferPointer, _ right: HeldValue, _ rightDocument: UnsafeRawBufferPointer
    ) -> Int32 {
        if left.kind == .emptyArray { return right.kind == .emptyArray ? 0 : -1 }
        if right.kind == .emptyArray { return 1 }
        let leftIsNull = left.kind == .missing || leftDocument[left.offset] == 0xC0
        let rightIsNull = right.kind == .missing || rightDocument[right.offset] == 0xC0
        return (leftIsNull ? 0 : 1) - (rightIsNull ? 0 : 1)
    }

    /// Takes the heap out of the buffer for `body`, which can then change the heap while it reads the rest of the buffer to
    /// compare slots.
    private mutating func withHeap<Result>(_ body: (inout ContiguousArray<Int32>, borrowing SortBuffer) -> Result) -> Result {
        var lent: ContiguousArray<Int32> = []
        swap(&lent, &heap)
        let result = body(&lent, self)
        swap(&lent, &heap)
        return result
    }
}
