import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaWire

extension QueryPlan.IndexUse {
    private var isCollated: Bool { !bounds.collation.isBinary }

    /// The intervals as filters on the fields of the index, for people: at most `countMax` of them.
    package func filters(countMax: Int) -> [MessagePackValue] {
        bounds.intervals.prefix(countMax).map { interval in
            var entries: [MessagePackValue.Entry] = []
            var position = 0
            for key in keys[..<bounds.boundCount] {
                if key.isSpherical {
                    entries.append(Self.cells(interval, key))
                    break
                }
                let path = String(decoding: key.path.text, as: UTF8.self)
                var reader = EncodedValueReader(
                    interval.lower.bytes, from: position, isDescending: key.isDescending, isCollated: isCollated)
                guard let value = reader.next(), interval.isGiven(through: reader.position) else {
                    entries.append(.init(path, .map(range(interval, key, from: position))))
                    break
                }
                entries.append(.init(path, value))
                position = reader.position
            }
            return .map(entries)
        }
    }

    /// The residual bounds, as up to `countMax` alternatives for each field; nil if there are none.
    package func residual(countMax: Int) -> MessagePackValue? {
        guard !bounds.residual.isEmpty else { return nil }
        return .map(
            bounds.residual.map { field, ranges in
                let key = keys[field]
                let alternatives = ranges.prefix(countMax).map { interval in
                    var reader = EncodedValueReader(interval.lower.bytes, isDescending: key.isDescending, isCollated: isCollated)
                    return (interval.isPoint ? reader.next() : nil) ?? .map(range(interval, key, from: 0))
                }
                return .init(String(decoding: key.path.text, as: UTF8.self), .array(alternatives))
            })
    }

    /// The operators that stand for a range of values of one field.
    private func range(_ interval: ValueRange, _ key: SortSpec.Key, from position: Int) -> [MessagePackValue.Entry] {
        let ascending = key.isDescending ? interval.inverted : interval
        let (lower, upper) = (ascending.lower, ascending.upper)
        var entries: [MessagePackValue.Entry] = []
        if !isCollated, lower.bytes == upper.bytes, let text = EncodedValueReader(lower.bytes, from: position).textBeginning,
            !text.isEmpty
        {
            return [.init("$regex", .string("^" + String(decoding: text, as: UTF8.self)))]
        }
        var reader = EncodedValueReader(lower.bytes, from: position, isCollated: isCollated)
        if lower.isValue(from: position, isLower: true), let value = reader.next() {
            entries.append(.init(lower.isBehind ? "$gt" : "$gte", value))
        }
        reader = EncodedValueReader(upper.bytes, from: position, isCollated: isCollated)
        if upper.isValue(from: position, isLower: false), let value = reader.next() {
            entries.append(.init(upper.isBehind ? "$lte" : "$lt", value))
        }
        // Only the kind of the value bounds it.
        if entries.isEmpty {
            let kind = upper.bytes.dropFirst(position).first
            entries.append(.init("$exists", .bool(kind.map { $0 > UInt8(NEXA_ORDER_NULL.rawValue) } ?? true)))
        }
        return entries
    }
}

extension QueryPlan.IndexUse {
    /// The first and the last leaf cell, in hexadecimal: JSON does not keep numbers of 62 bits.
    fileprivate static func cells(_ interval: ValueRange, _ key: SortSpec.Key) -> MessagePackValue.Entry {
        let first: UInt64 = GeoKey.leaf(ofPrefix: interval.lower.bytes.suffix(GeoKey.cellByteCount))
        let last: UInt64 = GeoKey.leaf(ofPrefix: interval.upper.bytes.suffix(GeoKey.cellByteCount)) - 1
        let numbers: [MessagePackValue] = [first, last].map { .string(String($0, radix: 16)) }
        return .init(String(decoding: key.path.text, as: UTF8.self), ["$cells": .array(numbers)])
    }
}

extension ValueCut {
    /// Whether the bound stands for a value, not for the end of a type. Some values are one byte
    /// long.
    fileprivate func isValue(from position: Int, isLower: Bool) -> Bool {
        bytes.count > position + 1 || isBehind == isLower
            || (bytes.count > position && UInt32(bytes[position]) == NEXA_ORDER_ZERO.rawValue)
    }
}

extension ValueRange {
    /// All entries of the range have the same bytes up to `end`.
    fileprivate func isGiven(through end: Int) -> Bool {
        guard lower.bytes.count >= end, upper.bytes.count >= end, lower.bytes[..<end] == upper.bytes[..<end] else { return false }
        return isPoint || (lower.bytes.count > end && upper.bytes.count > end)
    }
}
