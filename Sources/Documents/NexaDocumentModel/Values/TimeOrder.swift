// A server time is a string, but compares as an instant with a timestamp or an ISO 8601 string.
// That is no total order: other strings and Booleans lie between the two forms. So values are either
// compared in pairs, or sorted by keys in which every time is a timestamp.

import NexaWire

extension Collation {
    /// As `compare`, but a server time and any other time compare as instants.
    @inline(__always)
    package func compareWithTimes(_ left: ValueBytes, _ right: ValueBytes) -> Int32 {
        left.timeOrder(right) ?? compare(left, right)
    }

    /// As `equates`, but a server time equals any other time of the same instant.
    @inline(__always)
    package func equatesWithTimes(_ left: ValueBytes, _ right: ValueBytes) -> Bool {
        if let order: Int32 = left.timeOrder(right) { return order == 0 }
        return equates(left, right)
    }
}

extension UnsafeRawBufferPointer {
    /// The order of a server time and another time; nil if the order of values applies.
    @inline(__always)
    package func timeOrder(_ other: ValueBytes) -> Int32? {
        storedTime == nil && other.storedTime == nil ? nil : instantOrder(other)
    }

    @inline(never)
    package func instantOrder(_ other: ValueBytes) -> Int32? {
        // Neither other strings of that length, such as ULIDs, nor two server times of one spelling
        // need parsing.
        let (isTime, isOtherTime): (Bool, Bool) = (hasServerTimeShape, other.hasServerTimeShape)
        guard isTime || isOtherTime, !(isTime && isOtherTime && count == other.count) else { return nil }
        func order(_ server: ValueBytes, _ value: ValueBytes) -> Int32? {
            guard let instant: Timestamp = value.date, let time: Timestamp = server.serverTime else { return nil }
            return time == instant ? 0 : (time.seconds, time.nanoseconds) < (instant.seconds, instant.nanoseconds) ? -1 : 1
        }
        return order(self, other) ?? order(other, self).map { -$0 }
    }

    /// Whether it has the `T` and the six decimals of a server time. The date is not checked.
    package var hasServerTimeShape: Bool {
        guard let text: UnsafeRawBufferPointer = storedTime, text[10] == UInt8(ascii: "T") else { return false }
        let tail = UInt64(bigEndian: text.loadUnaligned(fromByteOffset: 18, as: UInt64.self))
        return tail & 0x00FF_F0F0_F0F0_F0F0 == 0x002E_3030_3030_3030
    }
}

extension Timestamp {
    /// That of the longest MessagePack form, which holds every instant.
    static var valueByteCount: Int { 15 }

    /// Writes it as a value of `valueByteCount` bytes.
    func value(in memory: UnsafeMutableRawPointer) -> ValueBytes {
        memory.storeBytes(of: UInt16(0xC70C).bigEndian, as: UInt16.self)
        memory.storeBytes(of: UInt8(0xFF), toByteOffset: 2, as: UInt8.self)
        memory.storeBytes(of: nanoseconds.bigEndian, toByteOffset: 3, as: UInt32.self)
        memory.storeBytes(of: seconds.bigEndian, toByteOffset: 7, as: Int64.self)
        return ValueBytes(start: memory, count: Self.valueByteCount)
    }

    /// Passes it to `body` as a MessagePack value.
    package func withValue<Result>(_ body: (ValueBytes) throws(DocumentError) -> Result) throws(DocumentError) -> Result {
        var room: (UInt64, UInt64) = (0, 0)
        return try withUnsafeMutableBytes(of: &room) { (memory: UnsafeMutableRawBufferPointer) throws(DocumentError) -> Result in
            try body(value(in: memory.baseAddress!))
        }
    }
}
