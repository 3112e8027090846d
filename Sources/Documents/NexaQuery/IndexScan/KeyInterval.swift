import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaWire

/// The engine's keys from `lower` on and below `upper`.
package struct KeyInterval: Sendable {
    package var lower: [UInt8]
    package var upper: [UInt8]

    var isEmpty: Bool { !lower.lexicographicallyPrecedes(upper) }

    init(lower: [UInt8], upper: [UInt8]) { (self.lower, self.upper) = (lower, upper) }

    /// All keys that begin with `prefix`.
    init(prefix: [UInt8]) { self.init(lower: prefix, upper: KeySpace.upperBound(ofPrefix: prefix)) }

    /// The entries with these values in an index.
    init(_ range: ValueRange, in index: Index) { self.init(lower: range.lower.key(in: index), upper: range.upper.key(in: index)) }

    /// The keys that consist of `prefix` and a document key in `range`.
    init(prefix: [UInt8], _ range: KeyRange) {
        self.init(
            lower: prefix + (range.lower ?? []), upper: range.upper.map { prefix + $0 } ?? KeySpace.upperBound(ofPrefix: prefix))
    }

    /// Nil if it is empty.
    func intersection(_ other: KeyInterval) -> KeyInterval? {
        let common = KeyInterval(
            lower: lower.lexicographicallyPrecedes(other.lower) ? other.lower : lower,
            upper: upper.lexicographicallyPrecedes(other.upper) ? upper : other.upper)
        return common.isEmpty ? nil : common
    }

    /// The part that a scan in this direction reads after `other`, or from its beginning on.
    func remainder(after other: KeyInterval, isIncluded: Bool = false, isBackward: Bool) -> KeyInterval? {
        intersection(
            isBackward
                ? KeyInterval(lower: lower, upper: isIncluded ? other.upper : other.lower)
                : KeyInterval(lower: isIncluded ? other.lower : other.upper, upper: upper))
    }
}

extension ValueCut {
    /// The first key of the engine that may follow the cut in this index.
    func key(in index: Index) -> [UInt8] {
        let start = IndexEntry.prefixByteCount
        return Array(unsafeUninitializedCapacity: start + bytes.count + 1) { space, count in
            let key = UnsafeMutableRawBufferPointer(start: space.baseAddress, count: start + bytes.count)
            key.storeBytes(of: index.id.bigEndian, as: UInt32.self)
            bytes.withUnsafeBytes { UnsafeMutableRawBufferPointer(rebasing: key[start...]).copyMemory(from: $0) }
            count = isBehind ? KeySpace.makeUpperBound(key) : key.count
            // The notes of the index, which begin with 0, precede all entries.
            if !isBehind, bytes.isEmpty { (space[count], count) = (1, count + 1) }
        }
    }
}

// MARK: The primary index

extension KeyInterval {
    /// The types of ids, and the document keys of each. Those of numbers lie among those of strings.
    private static let idTypes: [(values: ValueRange, keys: KeyInterval)] = {
        let (strings, numbers) = (ValueRange(NEXA_ORDER_STRING, through: NEXA_ORDER_STRING), DocumentKey.numberBounds)
        let (values, extensions) = (DocumentKey.valueBound, DocumentKey.extensionBound)
        return [
            (strings, KeyInterval(lower: [], upper: numbers.lower)),
            (
                ValueRange(NEXA_ORDER_NEGATIVE, through: NEXA_ORDER_POSITIVE),
                KeyInterval(lower: numbers.lower, upper: numbers.upper)
            ),
            (strings, KeyInterval(lower: numbers.upper, upper: values)),
            (ValueRange(NEXA_ORDER_MAP, through: NEXA_ORDER_TIMESTAMP), KeyInterval(lower: values, upper: extensions)),
            (ValueRange(NEXA_ORDER_EXT, through: NEXA_ORDER_EXT), KeyInterval(lower: extensions, upper: [0xFF])),
        ]
    }()

    /// Ascending, disjoint intervals of document keys that include all ids in `ranges`.
    static func documentKeys(_ ranges: [ValueRange]) -> [KeyInterval] {
        var intervals: [KeyInterval] = []
        for type in idTypes {
            for range in ranges.compactMap(type.values.intersection) {
                let hull = KeyInterval(
                    lower: range.lower.documentKey(isLower: true) ?? type.keys.lower,
                    upper: range.upper.documentKey(isLower: false) ?? type.keys.upper)
                guard let keys = hull.intersection(type.keys) else { continue }
                var merged = keys
                while let last = intervals.last, !last.upper.lexicographicallyPrecedes(merged.lower) {
                    intervals.removeLast()
                    if last.lower.lexicographicallyPrecedes(merged.lower) { merged.lower = last.lower }
                    if merged.upper.lexicographicallyPrecedes(last.upper) { merged.upper = last.upper }
                }
                intervals.append(merged)
            }
        }
        return intervals
    }
}

extension ValueCut {
    /// The place of the cut among document keys, rounded outward; nil if it is not known.
    fileprivate func documentKey(isLower: Bool) -> [UInt8]? {
        guard bytes.count < NEXA_ORDER_BYTES_KEPT else { return nil }
        if let kind = bytes.first, (NEXA_ORDER_MAP.rawValue...NEXA_ORDER_TIMESTAMP.rawValue).contains(UInt32(kind)) {
            guard isBehind else { return DocumentKey.valueBound + bytes }
            // No kind is FF, so there is a byte to increment.
            let last: Int = bytes.lastIndex { $0 != 0xFF }!
            return DocumentKey.valueBound + bytes[..<last] + [bytes[last] + 1]
        }
        var reader = EncodedValueReader(bytes)
        switch reader.next() {
        case .double(let number):
            // It may stand for a decimal near it.
            return DocumentKey(.double(isLower ? number.nextDown : number.nextUp)).map { isLower ? $0.bytes : $0.bytes + [0] }
        case .some(let id): return DocumentKey(id).map { isBehind ? $0.bytes + [0] : $0.bytes }
        case nil:
            guard var prefix = EncodedValueReader(bytes).textBeginning, !prefix.isEmpty else { return nil }
            if isBehind { prefix.append(0xFF) }
            return prefix
        }
    }
}
