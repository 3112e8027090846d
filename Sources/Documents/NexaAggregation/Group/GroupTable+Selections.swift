import NexaDocumentModel
import NexaWire

/// The state of a `Selection` is a binary heap of at most `n` slots, whose root has the entry that is dropped next. A new entry
/// takes over the memory of that one, so a group needs memory for `n` entries and O(log n) comparisons per row.
extension GroupTable {
    fileprivate struct Slot {
        var start: UnsafeMutableRawPointer?
        var byteCount: Int32 = 0
        var roomByteCount: Int32 = 0
        /// Ascends in the order of the rows.
        var ordinal: Int64 = 0

        var entry: ValueBytes { ValueBytes(start: start, count: Int(byteCount)) }
    }

    func offer(_ value: ValueBytes, to selection: Selection, _ state: State, of group: Group) throws(DocumentError) {
        if state.pointee.countMax == 0 { state.pointee.countMax = try selection.countMax(ofGroup: key(group)) }
        if value.isNullOrMissing, selection.operation == .minN || selection.operation == .maxN { return }
        let entry: ValueBytes = value.count > 0 ? value : SingleByteValues().null
        let count = Int(state.pointee.count)
        let isFull: Bool = count == state.pointee.countMax
        if isFull, !selection.prefers(entry, to: state.pointee.slots![0].entry, isEarlier: false) { return }
        if !isFull, count == state.pointee.slotCount { try addSlots(state) }
        let slots: UnsafeMutablePointer<Slot> = state.pointee.slots!
        var slot: Slot = isFull ? slots[0] : Slot()
        if slot.roomByteCount < entry.count {
            // As in `hold`, the bytes that are given up are together never more than the new ones.
            slot.roomByteCount = max(Int32(entry.count), 2 * slot.roomByteCount)
            slot.start = try memory.allocate(Int(slot.roomByteCount))
        }
        slot.start!.copyMemory(from: entry.baseAddress!, byteCount: entry.count)
        (slot.byteCount, slot.ordinal) = (Int32(entry.count), state.pointee.keptCount)
        state.pointee.keptCount += 1

        func prefers(_ left: Slot, to right: Slot) -> Bool {
            selection.prefers(left.entry, to: right.entry, isEarlier: left.ordinal < right.ordinal)
        }
        var place: Int = isFull ? 0 : count
        while isFull, 2 * place + 1 < count {
            var child: Int = 2 * place + 1
            if child + 1 < count, prefers(slots[child], to: slots[child + 1]) { child += 1 }
            guard prefers(slot, to: slots[child]) else { break }
            (slots[place], place) = (slots[child], child)
        }
        while !isFull, place > 0, prefers(slots[(place - 1) / 2], to: slot) {
            slots[place] = slots[(place - 1) / 2]
            place = (place - 1) / 2
        }
        slots[place] = slot
        if !isFull { state.pointee.count += 1 }
    }

    private func addSlots(_ state: State) throws(DocumentError) {
        let count: Int = min(state.pointee.countMax, max(4, 2 * state.pointee.slotCount))
        let slots = try memory.allocate(count * MemoryLayout<Slot>.stride).bindMemory(to: Slot.self, capacity: count)
        if let old = state.pointee.slots { slots.initialize(from: old, count: state.pointee.slotCount) }
        (state.pointee.slots, state.pointee.slotCount) = (slots, count)
    }

    /// The entries in the order of the result. Offered in this order, entries that tie keep theirs.
    func eachSelected(_ state: AccumulatorState, _ selection: Selection, _ body: (ValueBytes) throws(DocumentError) -> Void)
        throws(DocumentError)
    {
        guard state.count > 1 else {
            if let slots = state.slots { try body(slots[0].entry) }
            return
        }
        // A copy, so that the heap can take more entries, and the buffer of its sort.
        let byteCount = Int(state.count) * MemoryLayout<Slot>.stride * 3 / 2
        try memory.charge(byteCount)
        defer { memory.refund(byteCount) }
        var slots = ContiguousArray(UnsafeBufferPointer(start: state.slots, count: Int(state.count)))
        try slots.sortStably { left, right throws(DocumentError) in
            try work.note(Int(left.byteCount))
            let order: Int32 = selection.compare(left.entry, right.entry)
            return order == 0 ? left.ordinal < right.ordinal : order < 0
        }
        for slot in slots { try body(slot.entry) }
    }

    func appendSelected(_ state: AccumulatorState, _ selection: Selection, to row: RowBuffer) throws(DocumentError) {
        if selection.operation != .top, selection.operation != .bottom {
            row.output.writeArrayHeader(Int(state.count))
        } else if state.count == 0 {
            row.output.writeNil()
        }
        try eachSelected(state, selection) { entry throws(DocumentError) in
            let output: ValueBytes = selection.output(of: entry)
            guard row.byteCount + output.count <= OutputStage.rowByteCountMax else { throw OutputStage.rowTooLarge }
            try row.append(output)
        }
    }
}

/// The fields as a selection uses them. `count` is the number of slots in use.
extension AccumulatorState {
    fileprivate var slots: UnsafeMutablePointer<GroupTable.Slot>? {
        get { UnsafeMutablePointer(bitPattern: UInt(low)) }
        set { low = UInt64(UInt(bitPattern: newValue)) }
    }

    fileprivate var slotCount: Int {
        get { Int(high) }
        set { high = Int64(newValue) }
    }

    /// `n`; 0 before the first row.
    fileprivate var countMax: Int {
        get { Int(float.bitPattern) }
        set { float = Double(bitPattern: UInt64(newValue)) }
    }

    /// The entries that have had a slot.
    fileprivate var keptCount: Int64 {
        get { floatCount }
        set { floatCount = newValue }
    }
}
