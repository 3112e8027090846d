// LZ4 dictionaries in memory. Each table stores the dictionaries that it needs. The tables of one
// collection or index mostly have the same one, and share one copy of it while they are open, which
// stays in the processor's cache. A dictionary that is not there triples the time to decode a block.

import CSupport
import NexaSystem
import Synchronization

/// One dictionary. `@unchecked Sendable`: its memory is not written after `init`.
package final class CompressionDictionary: @unchecked Sendable {
    static let byteCountMax = Int(NEXA_DICTIONARY_BYTE_COUNT_MAX)

    private struct Reference {
        weak var dictionary: CompressionDictionary?
    }

    /// The dictionaries of the process, by the hash of their bytes.
    private static let known = Mutex<[UInt64: Reference]>([:])

    let bytes: UnsafeRawBufferPointer

    private init(_ content: [UInt8]) {
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: content.count + Int(NEXA_DICTIONARY_SLACK), alignment: 64)
        memory.initializeMemory(as: UInt8.self, repeating: 0)
        memory.copyBytes(from: content)
        bytes = UnsafeRawBufferPointer(rebasing: memory[..<content.count])
    }

    deinit { bytes.deallocate() }

    /// The dictionary with this content: the existing one, if any.
    static func interned(_ content: [UInt8]) -> CompressionDictionary {
        let hash = nexa_xxh3(content, content.count, 0)
        return known.withLock { known in
            if let found = known[hash]?.dictionary, compareBytes(found.bytes, content) == 0 { return found }
            let created = CompressionDictionary(content)
            known = known.filter { $0.value.dictionary != nil }
            known[hash] = Reference(dictionary: created)
            return created
        }
    }

    /// Valid as long as the dictionary.
    var view: nexa_dictionary { nexa_dictionary(bytes: bytes.bytePointer, len: bytes.count) }
}

/// The dictionaries of an open table, by number. `@unchecked Sendable`: `views` point into `owners`.
final class TableDictionaries: @unchecked Sendable {
    static let countMax = 8

    /// Not an array, whose reference count all readers would contend for.
    let views: UnsafeBufferPointer<nexa_dictionary>
    private let owners: [CompressionDictionary]

    init(_ dictionaries: [CompressionDictionary]) {
        owners = dictionaries
        let memory = UnsafeMutableBufferPointer<nexa_dictionary>.allocate(capacity: dictionaries.count)
        _ = memory.initialize(from: dictionaries.map(\.view))
        views = UnsafeBufferPointer(memory)
    }

    deinit { views.deallocate() }

    var byteCount: Int { owners.reduce(0) { $0 + $1.bytes.count } }
}

/// The dictionary that a store chose last, for each of the key prefixes that it wrote last.
package final class RecentDictionaries: Sendable {
    /// Oldest first.
    private let entries = Mutex<[(prefix: UInt32, dictionary: CompressionDictionary)]>([])

    package init() {}

    package func dictionary(for prefix: UInt32) -> CompressionDictionary? {
        entries.withLock { $0.first { $0.prefix == prefix }?.dictionary }
    }

    func record(_ dictionary: CompressionDictionary, for prefix: UInt32) {
        entries.withLock { entries in
            entries = entries.filter { $0.prefix != prefix }.suffix(TableDictionaries.countMax - 1) + [(prefix, dictionary)]
        }
    }
}
