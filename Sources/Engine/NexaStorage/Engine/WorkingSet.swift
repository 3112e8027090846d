import NexaTable

/// Tells from the misses of the block cache which `memory` would hold the data that is being read.
/// Confined to one thread at a time.
package struct WorkingSet {
    /// Samples in the window.
    private static let sampleCountMax = 13

    private var samples: [(tick: UInt64, hits: UInt64, misses: UInt64)] = []

    package init() {}

    /// To be called at regular intervals. Returns nil unless, in the last twelve of them, a fifth
    /// of the block reads missed and the missed blocks were read twice on average. A single scan
    /// or a cold cache therefore causes no advice.
    package mutating func sample(_ engine: Engine) -> Int? {
        let cache = engine.tableStore.cache
        let tick = cache.missTick
        // The statistics walk the cache's slots, which a node without misses is spared.
        if let last = samples.last, last.tick == tick {
            samples.append(last)
        } else {
            let statistics = cache.statistics
            samples.append((tick, statistics.hits, statistics.misses))
        }
        samples = samples.suffix(Self.sampleCountMax)
        let (first, last) = (samples[0], samples[samples.count - 1])
        let tickCount = Int(truncatingIfNeeded: last.tick &- first.tick)
        guard tickCount >= BlockHistory.ticksPerCapacity, 4 * (last.misses - first.misses) + first.hits >= last.hits else {
            return nil
        }
        let missed = engine.views.load().view.version.levels.joined().reduce(0) {
            $0 + ((try? $1.reader(mayBlock: false))?.missedByteCount(within: tickCount) ?? 0)
        }
        guard missed > 0, tickCount * (cache.capacity / BlockHistory.ticksPerCapacity) >= 2 * missed else { return nil }
        var options = EngineOptions(memoryByteCount: engine.options.memoryByteCount)
        while MemoryPlan(options).cacheByteCount < cache.capacity + missed {
            options.memoryByteCount += options.memoryByteCount / 8 + 1
        }
        return options.memoryByteCount
    }
}
