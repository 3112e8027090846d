// Chooses the dictionaries of one table while its blocks are written, without holding any back.
//
// A run is the blocks whose keys begin with the same four bytes: one collection or index. Its first
// blocks are written without a dictionary, and an eighth of their bytes becomes the sample. The next
// few are the trial, which decides between the sample, the dictionary of the store's previous table
// with that prefix, and none. So dictionaries take at most an eighth of a table's raw bytes.

import CSupport
import NexaSystem

/// Confined to the thread of its `TableWriter`.
final class StrongCompressor {
    private struct Run {
        var prefix: UInt32
        var seenByteCount = 0
        var sample: [UInt8] = []
        var trial: [[UInt8]] = []
        var isDecided = false
    }

    private enum Choice {
        case noDictionary, sampled, inherited
    }

    private static let samplingInterval = 8

    /// The `nexa_lz4hc`.
    let state: OpaquePointer
    /// By number.
    private(set) var dictionaries: [CompressionDictionary] = []
    /// The number of the dictionary in use; meaningless without one.
    private(set) var dictionaryNumber: UInt16 = 0
    private let dictionaryByteCount: Int
    private let recent: RecentDictionaries?
    private var run = Run(prefix: 0)
    /// `state` borrows its bytes.
    private var current: CompressionDictionary?

    init(_ options: TableOptions) throws(StorageError) {
        precondition((Self.samplingInterval...CompressionDictionary.byteCountMax).contains(options.dictionaryByteCount))
        guard let state = nexa_lz4hc_create() else { throw .overloaded(reason: "out of memory compressing a table") }
        self.state = state
        dictionaryByteCount = options.dictionaryByteCount
        recent = options.recentDictionaries
    }

    deinit { nexa_lz4hc_destroy(state) }

    /// Call for each data block before it is stored. Returns true if a dictionary begins with it.
    func observe(_ block: UnsafeRawBufferPointer, lastKey: UnsafeRawBufferPointer) -> Bool {
        let prefix = lastKey.prefix(4).reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
        if prefix != run.prefix {
            run = Run(prefix: prefix)
            use(nil)
        }
        guard !run.isDecided, dictionaries.count < TableDictionaries.countMax else { return false }
        defer { run.seenByteCount += block.count }
        if run.sample.count < dictionaryByteCount {
            guard run.sample.count * Self.samplingInterval <= run.seenByteCount else { return false }
            run.sample += block.prefix(min(dictionaryByteCount / Self.samplingInterval, dictionaryByteCount - run.sample.count))
            return false
        }
        run.trial.append(Array(block))
        return run.trial.reduce(0) { $0 + $1.count } >= dictionaryByteCount && decide()
    }

    func use(_ dictionary: CompressionDictionary?) {
        nexa_lz4hc_set_dictionary(state, dictionary?.view ?? nexa_dictionary())
        current = dictionary
    }

    /// Decides by the compressed sizes of the trial. A dictionary has to save a sixteenth, and a new
    /// one a sixteenth more than the inherited one, which costs no further memory.
    private static func choose(plain: Int, sampled: Int, inherited: Int?) -> Choice {
        let worthwhile = plain - plain / 16
        if let inherited, inherited < worthwhile, inherited - inherited / 16 <= sampled { return .inherited }
        return sampled < worthwhile ? .sampled : .noDictionary
    }

    private func decide() -> Bool {
        let (sampled, inherited) = (CompressionDictionary.interned(run.sample), recent?.dictionary(for: run.prefix))
        let choice = Self.choose(
            plain: trialByteCount(with: nil), sampled: trialByteCount(with: sampled),
            inherited: inherited.map { trialByteCount(with: $0) })
        run = Run(prefix: run.prefix, isDecided: true)
        let chosen: CompressionDictionary? = choice == .sampled ? sampled : choice == .inherited ? inherited : nil
        use(chosen)
        guard let chosen else { return false }
        dictionaryNumber = UInt16(dictionaries.count)
        dictionaries.append(chosen)
        recent?.record(chosen, for: run.prefix)
        return true
    }

    private func trialByteCount(with dictionary: CompressionDictionary?) -> Int {
        use(dictionary)
        return run.trial.reduce(0) { sum, block in
            let capacity = nexa_lz4_bound(block.count)
            var output = [UInt8](repeating: 0, count: capacity)
            return sum + nexa_lz4hc_compress(state, block, block.count, &output, capacity)
        }
    }
}
