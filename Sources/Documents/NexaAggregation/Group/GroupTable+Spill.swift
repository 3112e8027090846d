import NexaDocumentModel
import NexaWire

/// Writes the partial states of a group as a record, and adds records to a table.
///
///     record = [u32 byte count of the key][key] part ...        a part for each accumulator
///     part   = [state][u32 byte count][value that is held or merged, or the elements of the list or selection]
extension GroupTable {
    private static let stateByteCount: Int = MemoryLayout<AccumulatorState>.size

    func appendRecord(_ group: Group, to record: RowBuffer) throws(DocumentError) {
        try record.reserve()
        record.output.appendBE(UInt32(group.pointee.keyByteCount))
        try record.append(key(group))
        for index in accumulators.indices {
            let (state, operation) = (state(group, index).pointee, accumulators[index].operation)
            try checkSize(state, operation)
            try record.reserve(Self.stateByteCount + (operation.isList ? state.listByteCount : 0))
            let output = record.output
            withUnsafeBytes(of: state) { output.append($0) }
            output.appendBE(UInt32(0))
            let start: Int = record.byteCount
            if operation.isList {
                try eachElement(state) { output.append($0) }
            } else if operation.isHolding {
                try record.append(held(state))
            } else if operation == .mergeObjects {
                try appendMergedObject(state, to: record)
            } else if let selection = accumulators[index].selection {
                try eachSelected(state, selection) { entry throws(DocumentError) in try record.append(entry) }
            }
            record.output.storeBE(UInt32(record.byteCount - start), at: start - 4)
        }
    }

    /// A list that is too large for a row fails the request in the end: fail before more is spent on it.
    private func checkSize(_ state: AccumulatorState, _ operation: Accumulator.Operation) throws(DocumentError) {
        if operation.onElements == .push || operation.onElements == .addToSet, state.listByteCount > OutputStage.rowByteCountMax {
            throw OutputStage.rowTooLarge
        }
    }

    static func key(of record: UnsafeRawBufferPointer) -> ValueBytes {
        ValueBytes(rebasing: record[4..<4 + Int(UInt32(bigEndian: record.loadUnaligned(as: UInt32.self)))])
    }

    /// Adds the states in the record to its group. The table has only groups with one hash, so
    /// none is computed. The records have to come in the order in which they were written, because
    /// `$first`, `$last` and `$push` depend on the order of the rows.
    func absorb(_ record: UnsafeRawBufferPointer) throws(DocumentError) {
        let key = Self.key(of: record)
        let group = try group(key, 0)
        var position = 4 + key.count
        for index in accumulators.indices {
            let operation = accumulators[index].operation
            let other = record.loadUnaligned(fromByteOffset: position, as: AccumulatorState.self)
            position += Self.stateByteCount
            let count = Int(UInt32(bigEndian: record.loadUnaligned(fromByteOffset: position, as: UInt32.self)))
            let values = UnsafeRawBufferPointer(rebasing: record[position + 4..<position + 4 + count])
            position += 4 + count
            if operation.isList, other.count == 1 {
                try take(values, operation.onElements, state(group, index), index, group)
            } else if operation.isList || accumulators[index].selection != nil {
                var reader = MessagePackReader(values)
                while let value = try? reader.readRawValue() {
                    try work.note(value.count)
                    try take(value, operation.onElements, state(group, index), index, group)
                }
            } else if operation.isHolding || operation == .mergeObjects {
                if other.count > 0 { try take(values, index, of: group) }
            } else {
                state(group, index).pointee.add(other, operation: operation)
            }
            try checkSize(state(group, index).pointee, operation)
        }
    }
}

extension Accumulator.Operation {
    /// Whether the state refers to a list of values.
    var isList: Bool { onElements == .push || onElements == .addToSet || self == .percentile || self == .median }
    /// The operation that takes one element of the list.
    var onElements: Self { self == .concatArrays ? .push : self == .setUnion ? .addToSet : self }
    /// Whether the state holds one value.
    var isHolding: Bool { self == .min || self == .max || self == .first || self == .last }
}

extension AccumulatorState {
    /// Adds the sums and counts of other rows of the same group.
    mutating func add(_ other: AccumulatorState, operation: Accumulator.Operation) {
        if operation == .stdDevPop || operation == .stdDevSamp {
            let total = count + other.count
            guard total > 0 else { return }
            let distance = other.float - float
            correction += other.correction + distance * distance * Double(count) * Double(other.count) / Double(total)
            float += distance * Double(other.count) / Double(total)
        } else if hasDecimals || other.hasDecimals {
            integers &+= other.integers
            add(decimal: other.decimals)
        } else {
            integers &+= other.integers
            add(float: other.float)
            correction += other.correction
            floatCount += other.floatCount
        }
        count += other.count
    }
}
