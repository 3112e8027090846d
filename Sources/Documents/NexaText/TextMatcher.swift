import CText

/// The tables of nexa_text_match.h for one query.
///
/// `@unchecked Sendable`: the memory is written in `init` and never again.
final class TextMatcher: @unchecked Sendable {
    let compiled: UnsafeMutablePointer<nexa_text_matcher>

    init(_ query: ParsedTextQuery) {
        var matcher = nexa_text_matcher()
        var pool: [UInt8] = []
        pool.reserveCapacity(64)
        let entries = UnsafeMutablePointer<nexa_text_entry>.allocate(capacity: max(1, query.entries.count))
        var requiredCount: UInt32 = 0
        for (place, parsed) in query.entries.enumerated() {
            var entry = nexa_text_entry()
            (entry.offset, entry.len) = (UInt32(pool.count), UInt32(parsed.term.bytes.count))
            (entry.is_scored, entry.is_word, entry.is_excluded) = (parsed.isScored, parsed.isWord, parsed.isExcluded)
            entry.required_bit = parsed.term.isRequired ? requiredCount : .max
            entries[place] = entry
            pool += parsed.term.bytes
            guard parsed.term.isRequired else { continue }
            nexa_text_bits_set(&matcher.required_terms, requiredCount)
            requiredCount += 1
        }

        var prefixes: [nexa_text_prefix] = []
        for (index, prefix) in (query.prefixes + query.excludedPrefixes).enumerated() {
            prefixes.append(nexa_text_prefix(offset: UInt32(pool.count), len: UInt32(prefix.bytes.count)))
            pool += prefix.bytes
            for stem in prefix.stems { entries[query.place(of: stem)].prefixes |= 1 << index }
            if prefix.isRequired { matcher.required_prefixes |= 1 << index }
            if index >= query.prefixes.count { matcher.excluded_prefixes |= 1 << index }
        }

        var bit: UInt32 = 0
        for phrase in query.phrases {
            nexa_text_bits_set(&matcher.phrase_starts, bit)
            for word in phrase.words {
                nexa_text_bits_set(&entries[query.place(of: word)].phrase_words, bit)
                bit += 1
            }
            if phrase.isExcluded {
                nexa_text_bits_set(&matcher.excluded_ends, bit - 1)
            } else {
                nexa_text_bits_set(&matcher.required_ends, bit - 1)
            }
        }

        (matcher.pool, matcher.entries, matcher.prefixes) = (Self.copy(pool), UnsafePointer(entries), Self.copy(prefixes))
        (matcher.entry_count, matcher.prefix_count) = (UInt32(query.entries.count), UInt32(prefixes.count))
        nexa_text_matcher_prepare(&matcher)
        compiled = .allocate(capacity: 1)
        compiled.initialize(to: matcher)
    }

    deinit {
        compiled.pointee.pool.deallocate()
        compiled.pointee.entries.deallocate()
        compiled.pointee.prefixes.deallocate()
        compiled.deallocate()
    }

    private static func copy<T: BitwiseCopyable>(_ elements: [T]) -> UnsafePointer<T> {
        let memory = UnsafeMutablePointer<T>.allocate(capacity: max(1, elements.count))
        memory.initialize(from: elements, count: elements.count)
        return UnsafePointer(memory)
    }
}
