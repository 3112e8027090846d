/// A position as clients keep it: opaque to them, big-endian.
///
///      0  1  version: 1, or 2 with a scan key; 3 and 4 are the same with a generation;
///            5 to 8 are 1 to 4 with a scope
///      1  8  epoch          9  8  lsn        17  4  operations told, FFFFFFFF: all
///     21  8  chain in front of the record that comes next, 0: not known
///     29  4  with a generation: `StreamPosition.generation`, which is not 0
///       1+n  with a scope: the length and the text of a `ConsumerScope`
///         n  with a scan key: `StreamPosition.scanKey`
///         4  check: the low half of the XXH3-64 of the bytes in front of it
///
/// The check detects a token that was cut off or mistyped. Epoch and chain then tell whether the position belongs to the history
/// of this log.

import CSupport
import NexaDocumentModel
import NexaStorage
import NexaSystem

package enum ResumeToken {
    package struct Content: Equatable, Sendable {
        package let position: StreamPosition
        /// Set in the token of a consumer, and in those of a stream that began there.
        package let scope: ConsumerScope?
    }

    /// Of version 1.
    package static let byteCount = 33
    private static let generationOffset = 29

    package static func withBytes<R>(
        of position: StreamPosition, scope: ConsumerScope? = nil, _ body: (UnsafeRawBufferPointer) -> R
    ) -> R {
        let (log, keyByteCount): (ChangePosition, Int) = (position.log, position.scanKey?.count ?? 0)
        let scopeOffset: Int = generationOffset + (position.generation == 0 ? 0 : 4)
        let keyOffset: Int = scopeOffset + (scope.map { 1 + $0.text.utf8.count } ?? 0)
        return withUnsafeTemporaryAllocation(byteCount: keyOffset + keyByteCount + 4, alignment: 8) { bytes in
            let base = bytes.baseAddress!
            let version: UInt8 = (position.scanKey == nil ? 1 : 2) + (position.generation == 0 ? 0 : 2)
            base.storeBytes(of: keyOffset == scopeOffset ? version : version + 4, as: UInt8.self)
            ByteOrder.storeBE(UInt32(truncatingIfNeeded: position.generation), to: base, at: generationOffset)
            ByteOrder.storeBE(log.record.epoch, to: base, at: 1)
            ByteOrder.storeBE(log.record.lsn, to: base, at: 9)
            ByteOrder.storeBE(log.index, to: base, at: 17)
            ByteOrder.storeBE(log.chain, to: base, at: 21)
            if let scope {
                bytes[scopeOffset] = UInt8(keyOffset - scopeOffset - 1)
                UnsafeMutableRawBufferPointer(rebasing: bytes[(scopeOffset + 1)..<keyOffset]).copyBytes(from: scope.text.utf8)
            }
            if let key = position.scanKey { (base + keyOffset).copyMemory(from: key, byteCount: key.count) }
            ByteOrder.storeBE(check(base, keyOffset + keyByteCount), to: base, at: keyOffset + keyByteCount)
            return body(UnsafeRawBufferPointer(bytes))
        }
    }

    package static func encode(_ position: StreamPosition, scope: ConsumerScope? = nil) -> [UInt8] {
        withBytes(of: position, scope: scope) { Array($0) }
    }

    package static func decode(_ bytes: UnsafeRawBufferPointer) -> StreamPosition? { content(bytes)?.position }

    /// Nil for bytes that are no token, whatever they are.
    package static func content(_ bytes: UnsafeRawBufferPointer) -> Content? {
        let end: Int = bytes.count - 4
        guard bytes.count >= byteCount, let base = bytes.baseAddress, (1...8).contains(bytes[0]),
            ByteOrder.loadBE(base, at: end) == check(base, end)
        else { return nil }
        let parts: UInt8 = bytes[0] - 1
        let (hasKey, hasGeneration, hasScope): (Bool, Bool, Bool) = (parts & 1 != 0, parts & 2 != 0, parts & 4 != 0)
        var (keyOffset, scope): (Int, ConsumerScope?) = (generationOffset + (hasGeneration ? 4 : 0), nil)
        if hasScope {
            guard keyOffset < end, case let next = keyOffset + 1 + Int(bytes[keyOffset]), next <= end,
                let found = ConsumerScope(bytes: UnsafeRawBufferPointer(rebasing: bytes[(keyOffset + 1)..<next]))
            else { return nil }
            (keyOffset, scope) = (next, found)
        }
        guard (0...(hasKey ? NameRules.keyByteCountMax : 0)).contains(end - keyOffset) else { return nil }
        let lsn: LSN = ByteOrder.loadBE(base, at: 9)
        let index: UInt32 = ByteOrder.loadBE(base, at: 17)
        let generation: UInt32 = hasGeneration ? ByteOrder.loadBE(base, at: generationOffset) : 0
        guard hasGeneration == (generation > 0), lsn < .max, lsn > 0 || index == ChangePosition.wholeRecord else { return nil }
        let position = StreamPosition(
            ChangePosition(
                LogPosition(epoch: ByteOrder.loadBE(base, at: 1), lsn: lsn), index: index, chain: ByteOrder.loadBE(base, at: 21)),
            scanKey: hasKey ? Array(bytes[keyOffset..<end]) : nil, generation: UInt64(generation))
        return Content(position: position, scope: scope)
    }

    private static func check(_ base: UnsafeRawPointer, _ count: Int) -> UInt32 {
        UInt32(truncatingIfNeeded: nexa_xxh3(base, count, 0))
    }
}
