import NexaDocumentModel
import NexaStorage
import NexaSystem

/// Copies of documents in numbered slots, for a search that keeps the best of many.
///
///     arena   | key flags document | key flags document | ...
///
/// A document that replaces another one takes its bytes if it fits; else these are wasted until `compact`. Views are valid until
/// the next change. Confined to one thread.
package struct HeldDocuments: ~Copyable {
    private struct Slot {
        var offset = 0
        var keyByteCount = 0
        var usedByteCount = 0
        /// Bytes that belong to the slot, used or not.
        var ownedByteCount = 0
        var revision: Revision = 0
    }

    /// What a document takes beside its bytes.
    package static let slotByteCount = MemoryLayout<Slot>.stride

    private var arena = ByteArena(capacity: 4096)
    private var slots: ContiguousArray<Slot> = []
    package private(set) var wastedByteCount = 0

    package init() {}

    var count: Int { slots.count }
    /// With the wasted ones.
    package var byteCount: Int { arena.byteCount }

    /// Empties a slot for `document`, or adds one if `slot` is `count`. Answers by how many bytes `put` will make the arena grow.
    package mutating func prepare(_ slot: Int, for document: DocumentView) -> Int {
        if slot == count { slots.append(Slot()) }
        let needed = document.key.count + 1 + document.bytes.count
        if needed <= slots[slot].ownedByteCount { return 0 }
        wastedByteCount += slots[slot].ownedByteCount
        slots[slot] = Slot()
        return needed
    }

    /// Copies a document into the slot that was prepared for it.
    package mutating func put(_ document: DocumentView, in slot: Int) {
        var held = slots[slot]
        held.keyByteCount = document.key.count
        held.usedByteCount = document.key.count + 1 + document.bytes.count
        held.revision = document.revision
        if held.usedByteCount > held.ownedByteCount {
            held.offset = arena.append(count: held.usedByteCount) { _ in }
            held.ownedByteCount = held.usedByteCount
        }
        arena.overwrite(at: held.offset, with: document.key)
        withUnsafeBytes(of: document.flags.rawValue) { arena.overwrite(at: held.offset + held.keyByteCount, with: $0) }
        arena.overwrite(at: held.offset + held.keyByteCount + 1, with: document.bytes)
        slots[slot] = held
    }

    /// Copies the documents into a new arena without wasted bytes.
    package mutating func compact() {
        var fresh = ByteArena(capacity: max(4096, arena.byteCount - wastedByteCount))
        for slot in slots.indices {
            slots[slot].offset = fresh.append(arena.bytes(at: slots[slot].offset, count: slots[slot].usedByteCount))
            slots[slot].ownedByteCount = slots[slot].usedByteCount
        }
        arena = fresh
        wastedByteCount = 0
    }

    @inline(__always)
    package func key(_ slot: Int) -> UnsafeRawBufferPointer {
        arena.bytes(at: slots[slot].offset, count: slots[slot].keyByteCount)
    }

    /// The MessagePack of a document.
    @inline(__always)
    func bytes(_ slot: Int) -> UnsafeRawBufferPointer { UnsafeRawBufferPointer(rebasing: value(slot)[1...]) }

    package func document(_ slot: Int) -> DocumentView {
        DocumentView(key: key(slot), bytes: bytes(slot), flags: .init(rawValue: value(slot)[0]), revision: slots[slot].revision)
    }

    @inline(__always)
    private func value(_ slot: Int) -> UnsafeRawBufferPointer {
        let held = slots[slot]
        return arena.bytes(at: held.offset + held.keyByteCount, count: held.usedByteCount - held.keyByteCount)
    }
}
