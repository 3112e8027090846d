// Rules out most of many absent keys without a lookup of each.
//
// A lookup probes one line in the filter of every sorted run: a TLB miss and a mispredicted branch
// each, and a bulk load has dozens of runs. Here all keys visit one run before the next.

import CSupport
import NexaSystem
import NexaTable

extension Engine {
    /// For each key, false if it certainly has no value now. `hashes` are their `filterHash`es.
    package func mayExist(_ keys: [UnsafeRawBufferPointer], hashes: [UInt64]) -> [Bool] {
        func isBelow(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Bool { compareKeys(left, right) < 0 }
        guard let smallest = keys.min(by: isBelow), let largest = keys.max(by: isBelow) else { return [] }
        let view = views.load().view
        defer { withExtendedLifetime(view) {} }
        var found = keys.indices.map { place in
            if place + 8 < keys.count {
                let hash = hashes[place + 8]
                for table in view.tables { table._withUnsafeGuaranteedRef { $0.prefetch(hash: hash) } }
            }
            return if case .value = view.find(keys[place], hash: hashes[place], at: .max) { true } else { false }
        }
        let bounds = view.version.bounds
        var places = Array(keys.indices)
        for slot in bounds.level(0) where !isBelow(largest, slot.smallest) && !isBelow(slot.largest, smallest) {
            guard let filter = slot.table.takeUnretainedValue().openReader?.takeUnretainedValue().filter else {
                for place in keys.indices where slot.includes(keys[place]) { found[place] = true }
                continue
            }
            for index in 0..<nexa_bloom_select(filter.bloom, hashes, keys.count, &places) { found[places[index]] = true }
        }
        for level in bounds.lowerLevels {
            let slots = bounds.level(level)
            for place in keys.indices {
                let (index, hash) = (TableBounds.firstIndex(in: slots, notBelow: keys[place]), hashes[place])
                places[place] = index < slots.count && !isBelow(keys[place], slots[index].smallest) ? index : -1
                if places[place] >= 0 { slots[index].table._withUnsafeGuaranteedRef { $0.prefetchFilter(hash) } }
            }
            // Only a table with a range tombstone shares a key with the next, and it allows all.
            for place in keys.indices where places[place] >= 0 && slots[places[place]].filterAllows(hashes[place]) {
                found[place] = true
            }
        }
        return found
    }
}
