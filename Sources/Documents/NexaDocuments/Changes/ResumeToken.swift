/// A position as clients keep it: opaque to them, big-endian.
///
///      0  1  version: 1, or 2 with a scan key; 3 and 4 are the same with a generation
///      1  8  epoch          9  8  lsn        17  4  operations told, FFFFFFFF: all
///     21  8  chain in front of the record that comes next, 0: not known
///     29  4  versions 3 and 4: `StreamPosition.generation`, which is not 0
///         n  versions 2 and 4: `StreamPosition.scanKey`
///         4  check: the low half of the XXH3-64 of the bytes in front of it
///
/// The check detects a token that was cut off or mistyped. Epoch and chain then tell whether the position belongs to the history
/// of this log.

import CSupport
import NexaDocumentModel
import NexaStorage
import NexaSystem

package enum ResumeToken {
    /// Of version 1.
    package static let byteCount = 33
    private static let generationOffset = 29

    package static func withBytes<R>(of position: StreamPosition, _ body: (UnsafeRawBufferPointer) -> R) -> R {
        let (log, keyByteCount): (ChangePosition, Int) = (position.log, position.scanKey?.count ?? 0)
        let keyOffset: Int = generationOffset + (position.generation == 0 ? 0 : 4)
        return withUnsafeTemporaryAllocation(byteCount: keyOffset + keyByteCount + 4, alignment: 8) { bytes in
            let base = bytes.baseAddress!
            base.storeBytes(of: (position.scanKey == nil ? 1 : 2) + (position.generation == 0 ? 0 : 2), as: UInt8.self)
            ByteOrder.storeBE(UInt32(truncatingIfNeeded: position.generation), to: base, at: generationOffset)
            ByteOrder.storeBE(log.record.epoch, to: base, at: 1)
            ByteOrder.storeBE(log.record.lsn, to: base, at: 9)
            ByteOrder.storeBE(log.index, to: base, at: 17)
            ByteOrder.storeBE(log.chain, to: base, at: 21)
            if let key = position.scanKey { (base + keyOffset).copyMemory(from: key, byteCount: key.count) }
            ByteOrder.storeBE(check(base, keyOffset + keyByteCount), to: base, at: keyOffset + keyByteCount)
            return body(UnsafeRawBufferPointer(bytes))
        }
    }

    package static func encode(_ position: StreamPosition) -> [UInt8] { withBytes(of: position) { Array($0) } }

    /// Nil for bytes that are no token, whatever they are.
    package static func decode(_ bytes: UnsafeRawBufferPointer) -> StreamPosition? {
        let version: UInt8 = bytes.first ?? 0
        let (keyOffset, hasKey): (Int, Bool) = (generationOffset + (version > 2 ? 4 : 0), version % 2 == 0)
        let keyByteCount: Int = bytes.count - keyOffset - 4
        guard (0...NameRules.keyByteCountMax).contains(keyByteCount), let base = bytes.baseAddress,
            (1...4).contains(version), hasKey || keyByteCount == 0,
            ByteOrder.loadBE(base, at: keyOffset + keyByteCount) == check(base, keyOffset + keyByteCount)
        else { return nil }
        let lsn: LSN = ByteOrder.loadBE(base, at: 9)
        let index: UInt32 = ByteOrder.loadBE(base, at: 17)
        let generation: UInt32 = version > 2 ? ByteOrder.loadBE(base, at: generationOffset) : 0
        guard (version > 2) == (generation > 0), lsn < .max, lsn > 0 || index == ChangePosition.wholeRecord else { return nil }
        return StreamPosition(
            ChangePosition(
                LogPosition(epoch: ByteOrder.loadBE(base, at: 1), lsn: lsn), index: index, chain: ByteOrder.loadBE(base, at: 21)),
            scanKey: hasKey ? Array(bytes[keyOffset..<keyOffset + keyByteCount]) : nil, generation: UInt64(generation))
    }

    private static func check(_ base: UnsafeRawPointer, _ count: Int) -> UInt32 {
        UInt32(truncatingIfNeeded: nexa_xxh3(base, count, 0))
    }
}
