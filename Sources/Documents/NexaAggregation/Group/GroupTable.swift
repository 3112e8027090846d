import CSupport
import NexaDocumentModel
import NexaWire

/// The groups of a `$group` and their states. Without accumulators it is a set of values.
///
///     group     [header][state of each accumulator][key]       linked in the order in which the groups appeared
///     element   [header][value]                                of a list, linked in the order in which they were appended
///
/// Confined to one thread at a time.
final class GroupTable {
    typealias Group = UnsafeMutablePointer<GroupHeader>
    private typealias Element = UnsafeMutablePointer<ElementHeader>
    typealias State = UnsafeMutablePointer<AccumulatorState>

    struct GroupHeader {
        var next: Group?
        let keyByteCount: Int
        /// For the owner of the table. At first, the hash of the key.
        var tag: UInt64
    }

    struct Column: BitwiseCopyable {
        let operation: Accumulator.Operation
        fileprivate let nameOffset: Int
        fileprivate let nameByteCount: Int
    }

    private struct ElementHeader {
        var next: Element?
        let byteCount: Int
    }

    let accumulators: [Accumulator]
    let memory: TableMemory
    let work: WorkClock
    let hash: ValueHash
    private let collation: Collation
    /// What is read of each accumulator for every row or group, without reference counting.
    private(set) var columns = FlatList<Column>()
    private var names = ByteArena(capacity: 64)
    private let keyOffset: Int
    private var slots = HashSlots()
    /// The elements of all sets of `$addToSet`. Each is preceded by the address of the state that it belongs to.
    private var members = HashSlots()
    private(set) var first: Group?
    private var last: Group?
    private(set) var count: Int = 0

    /// `spillByteCount`: as in `TableMemory`. `isBinary`: the request's collation does not apply.
    init(
        _ accumulators: [Accumulator], for subject: StaticString, spillByteCount: Int? = nil, isBinary: Bool = false,
        _ work: WorkClock
    ) {
        collation = isBinary ? .binary : work.collation
        hash = ValueHash(collation)
        self.accumulators = accumulators
        self.work = work
        memory = TableMemory(work.context, for: subject, spillByteCount: spillByteCount)
        keyOffset = MemoryLayout<GroupHeader>.stride + accumulators.count * MemoryLayout<AccumulatorState>.stride
        for accumulator in accumulators {
            let offset = accumulator.name.withUnsafeBytes { names.append($0) }
            columns.append(Column(operation: accumulator.operation, nameOffset: offset, nameByteCount: accumulator.name.count))
        }
    }

    /// As MessagePack.
    @inline(__always)
    func name(of column: Column) -> ValueBytes { names.bytes(at: column.nameOffset, count: column.nameByteCount) }

    func removeAll() {
        slots.removeAll(memory)
        members.removeAll(memory)
        memory.removeAll()
        (first, last, count) = (nil, nil, 0)
    }

    // MARK: Groups

    /// The group with this key, which is created if there is none.
    @inline(__always)
    func group(_ key: ValueBytes) throws(DocumentError) -> Group { try group(key, hash(key)) }

    @inline(__always)
    func group(_ key: ValueBytes, _ hash: UInt64) throws(DocumentError) -> Group {
        if let group = find(key, hash) { return group }
        return try add(key, hash)
    }

    @inline(__always)
    func prefetchSlot(_ hash: UInt64) { slots.prefetchSlot(hash) }

    /// Prefetches the first group with this hash: its key, and the states if they are few.
    @inline(__always)
    func prefetchGroup(_ hash: UInt64, keyByteCount: Int) {
        guard let group = slots.find(hash, isEqual: { _ in true }) else { return }
        let end = group + keyOffset + keyByteCount
        nexa_block_prefetch_slot(group)
        for line in stride(from: end - 1, to: max(group, end - 320), by: -64) { nexa_block_prefetch_slot(line) }
    }

    func find(_ key: ValueBytes) -> Group? { find(key, hash(key)) }

    @inline(__always)
    func find(_ key: ValueBytes, _ hash: UInt64) -> Group? {
        slots.find(hash) { collation.equates(self.key($0.assumingMemoryBound(to: GroupHeader.self)), key) }?
            .assumingMemoryBound(to: GroupHeader.self)
    }

    @inline(never)
    private func add(_ key: ValueBytes, _ hash: UInt64) throws(DocumentError) -> Group {
        let start = try memory.allocate(keyOffset + key.count)
        try slots.insert(start, hash: hash, memory)
        let group = start.initializeMemory(
            as: GroupHeader.self, to: GroupHeader(next: nil, keyByteCount: key.count, tag: hash))
        (start + MemoryLayout<GroupHeader>.stride)
            .initializeMemory(as: AccumulatorState.self, repeating: AccumulatorState(), count: columns.count)
        (start + keyOffset).copyMemory(from: key.baseAddress!, byteCount: key.count)
        if let last { last.pointee.next = group } else { first = group }
        last = group
        count += 1
        return group
    }

    @inline(__always)
    func key(_ group: Group) -> ValueBytes {
        ValueBytes(start: UnsafeRawPointer(group) + keyOffset, count: group.pointee.keyByteCount)
    }

    @inline(__always)
    func state(_ group: Group, _ accumulator: Int) -> State {
        UnsafeMutableRawPointer(group + 1).assumingMemoryBound(to: AccumulatorState.self) + accumulator
    }

    // MARK: Gathering

    /// False once `$first` has its value: later rows do not evaluate its expression, which may fail.
    @inline(__always)
    func needsValue(_ accumulator: Int, of group: Group) -> Bool {
        columns[accumulator].operation != .first || state(group, accumulator).pointee.count == 0
    }

    @inline(__always)
    func take(_ value: ValueBytes, _ accumulator: Int, of group: Group) throws(DocumentError) {
        let state = state(group, accumulator)
        let operation = columns[accumulator].operation
        if operation == .sum || operation == .avg, let number = value.smallInteger { return state.pointee.add(Int64(number)) }
        try take(value, operation, state, accumulator, group)
    }

    @inline(never)
    func take(_ value: ValueBytes, _ operation: Accumulator.Operation, _ state: State, _ accumulator: Int, _ group: Group)
        throws(DocumentError)
    {
        switch operation {
        case .count: state.pointee.count += 1
        case .sum, .avg: if let number = UpdateNumber(value) { state.pointee.add(number) }
        case .stdDevPop, .stdDevSamp: if let number = UpdateNumber(value) { state.pointee.addToDeviation(number.asDouble) }
        case .min, .max:
            if value.isNullOrMissing { return }
            if state.pointee.count > 0 {
                let order = collation.compareWithTimes(value, held(state.pointee))
                if operation == .min ? order >= 0 : order <= 0 { return }
            }
            try hold(value, state)
        case .first: if state.pointee.count == 0 { try hold(value, state) }
        case .last: try hold(value, state)
        case .push: if value.count > 0 { try append(value, state) }
        case .addToSet: if value.count > 0 { try member(value, state) }
        case .percentile, .median: if let number = UpdateNumber(value), !number.asDouble.isNaN { try append(value, state) }
        case .mergeObjects: try mergeFields(of: value, state, accumulator)
        case .concatArrays, .setUnion:
            guard value.isArray || value.count == 0 else { throw wrongType(accumulator, "arrays", value) }
            var elements = ElementWalk(value)
            while let element = elements.next() {
                try work.note(element.count)
                try take(element, operation.onElements, state, accumulator, group)
            }
        case .firstN, .lastN, .minN, .maxN, .top, .topN, .bottom, .bottomN:
            try offer(value, to: accumulators[accumulator].selection!, state, of: group)
        }
    }

    private func wrongType(_ index: Int, _ needed: String, _ value: ValueBytes) -> DocumentError {
        let accumulator: Accumulator = accumulators[index]
        return PipelineError.refuse(
            stage: accumulator.stage, accumulator.operation.rawValue, "needs \(needed), not a value of type \(value.typeName)")
    }

    /// The value that the state keeps. `low` is its address. The lower half of `high` is its byte count, the upper half the
    /// number of bytes that are allocated for it.
    func held(_ state: AccumulatorState) -> ValueBytes {
        ValueBytes(start: UnsafeRawPointer(bitPattern: UInt(state.low)), count: Int(state.high & 0xFFFF_FFFF))
    }

    private func hold(_ value: ValueBytes, _ state: State) throws(DocumentError) {
        var room = Int(state.pointee.high >> 32)
        if room < value.count {
            // The old bytes are not used again. With twice the size each time, they are together never more than the new ones.
            room = max(value.count, 2 * room)
            state.pointee.low = UInt64(UInt(bitPattern: try memory.allocate(room)))
        }
        if value.count > 0 {
            UnsafeMutableRawPointer(bitPattern: UInt(state.pointee.low))!
                .copyMemory(from: value.baseAddress!, byteCount: value.count)
        }
        state.pointee.high = Int64(room) << 32 | Int64(value.count)
        state.pointee.count += 1
    }

    // MARK: Lists

    /// Appends an element to the list whose first one is at `low` and whose last one is at `high`. Returns the `prefixByteCount`
    /// bytes that are allocated in front of it.
    @discardableResult
    func append(_ value: ValueBytes, _ state: State, prefixByteCount: Int = 0) throws(DocumentError) -> UnsafeMutableRawPointer {
        let start = try memory.allocate(prefixByteCount + MemoryLayout<ElementHeader>.stride + value.count)
        let element = (start + prefixByteCount)
            .initializeMemory(as: ElementHeader.self, to: ElementHeader(next: nil, byteCount: value.count))
        UnsafeMutableRawPointer(element + 1).copyMemory(from: value.baseAddress!, byteCount: value.count)
        if let last = Element(bitPattern: Int(state.pointee.high)) {
            last.pointee.next = element
        } else {
            state.pointee.low = UInt64(UInt(bitPattern: element))
        }
        state.pointee.high = Int64(Int(bitPattern: element))
        state.pointee.count += 1
        state.pointee.listByteCount += value.count
        return start
    }

    private static func value(_ element: Element) -> ValueBytes {
        ValueBytes(start: UnsafeRawPointer(element + 1), count: element.pointee.byteCount)
    }

    /// The element that was appended last.
    func lastElement(_ state: AccumulatorState) -> ValueBytes? { Element(bitPattern: Int(state.high)).map(Self.value) }

    func eachElement(_ state: AccumulatorState, _ body: (ValueBytes) throws(DocumentError) -> Void) throws(DocumentError) {
        var next = Element(bitPattern: UInt(state.low))
        while let element = next {
            try work.note(element.pointee.byteCount)
            try body(Self.value(element))
            next = element.pointee.next
        }
    }

    /// Finds `value` in a set, or appends it. Returns `payloadByteCount` bytes that belong to it, which are zero at first.
    ///
    ///     member    [payload][address of the state][element]
    @discardableResult
    private func member(_ value: ValueBytes, _ state: State, payloadByteCount: Int = 0) throws(DocumentError)
        -> UnsafeMutableRawPointer
    {
        let owner = UInt(bitPattern: state)
        let hash = hash(value) ^ hash.mixed(UInt64(owner))
        let known = members.find(hash) {
            $0.load(as: UInt.self) == owner
                && collation.equates(Self.value(($0 + 8).assumingMemoryBound(to: ElementHeader.self)), value)
        }
        if let known { return known - payloadByteCount }
        let payload = try append(value, state, prefixByteCount: payloadByteCount + 8)
        payload.initializeMemory(as: UInt8.self, repeating: 0, count: payloadByteCount)
        (payload + payloadByteCount).storeBytes(of: owner, as: UInt.self)
        try members.insert(payload + payloadByteCount, hash: hash, memory)
        return payload
    }

    // MARK: Objects

    private static let fieldByteCount: Int = MemoryLayout<AccumulatorState>.stride

    /// The state of `$mergeObjects` is the set of the names. The payload of each is a state that holds its last value.
    private func mergeFields(of map: ValueBytes, _ state: State, _ accumulator: Int) throws(DocumentError) {
        if map.isNullOrMissing { return }
        guard var walk = FieldWalk(map) else { throw wrongType(accumulator, "objects", map) }
        while walk.next() {
            try work.note(walk.entry.count)
            let name = ValueBytes(rebasing: walk.entry.dropLast(walk.value.count))
            let field = try member(name, state, payloadByteCount: Self.fieldByteCount)
            try hold(walk.value, field.assumingMemoryBound(to: AccumulatorState.self))
        }
    }

    func appendMergedObject(_ state: AccumulatorState, to row: RowBuffer) throws(DocumentError) {
        try row.reserve()
        row.output.writeMapHeader(Int(state.count))
        try eachElement(state) { name throws(DocumentError) in
            let field = name.baseAddress! - MemoryLayout<ElementHeader>.stride - 8 - Self.fieldByteCount
            try row.append(name)
            try row.append(held(field.load(as: AccumulatorState.self)))
        }
    }
}
