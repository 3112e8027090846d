import NexaSystem

/// How much processor time the compression of a table may take.
package enum CompressionEffort: Sendable {
    /// LZ4, in format 1.
    case fast
    /// LZ4HC with dictionaries, in format 2: about a third smaller, at twelve times the cost.
    case strong
}

/// How a table is written.
package struct TableOptions: Sendable {
    /// Raw bytes of a data block at which it is cut. A read that the cache misses decodes a whole block.
    package var blockByteCount = 4 << 10
    /// Entries between two that store their whole key.
    package var restartInterval = 16
    /// Bloom bits per key in the deepest levels; 0 writes no filter.
    package var filterBitsPerKey = 10
    /// LZ4 for blocks where it saves at least 12 %.
    package var compresses = true
    /// A try to compress a data block succeeds when it saves at least one part in this many; after a failure the next blocks are
    /// mostly stored without a try.
    var savingShareMin = 8
    package var effort = CompressionEffort.fast
    /// Size of a dictionary. With a block of 4 KiB, all of it is within the reach of a match.
    package var dictionaryByteCount = 60 << 10
    /// The dictionaries of the store's latest tables, for reuse. Nil: each table samples its own.
    package var recentDictionaries: RecentDictionaries?
    /// Which store wrote the table; goes into the footer.
    package var storeUUID = StoreUUID(high: 0, low: 0)

    package init() {}

    /// The format of a table that is written with these options.
    var formatVersion: UInt16 { effort == .strong && compresses ? 2 : 1 }

    /// The same options for a table of this level. Nearly all keys lie in the deepest level, but a look-up of a key that does not
    /// exist checks the tables of all levels. A few more filter bits in the upper levels, which have few keys, make it ten times
    /// rarer that a block is read there in vain. LZ4 has to save more to be worth its time in a
    /// table that will be rewritten, and most in L0, whose tables are merged soon.
    ///
    /// The index of an open table stays in memory and has an entry for each block: when open tables take much of the memory,
    /// blocks are larger.
    package func forLevel(_ level: Int, memoryIsScarce: Bool, effort: CompressionEffort = .fast) -> TableOptions {
        var options = self
        options.effort = effort
        if memoryIsScarce { options.blockByteCount *= Self.scarceFactor }
        if level == 0 {
            options.savingShareMin = 3
        } else if effort == .fast && compresses {
            options.savingShareMin = 4
        }
        if filterBitsPerKey > 0 && level <= Self.upperLevelMax { options.filterBitsPerKey += Self.upperLevelBits }
        return options
    }

    package static let scarceFactor = 4
    private static let upperLevelMax = 2
    private static let upperLevelBits = 6
}
