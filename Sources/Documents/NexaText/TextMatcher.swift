import CText

/// The tables of nexa_text_match.h for one query.
///
/// `@unchecked Sendable`: the memory is written in `init` and never again.
final class TextMatcher: @unchecked Sendable {
    let compiled: UnsafeMutablePointer<nexa_text_matcher>

    init(_ query: ParsedTextQuery) {
        var matcher = nexa_text_matcher()
        var entries: [[UInt8]: nexa_text_entry] = [:]
        var blank = nexa_text_entry()
        blank.required_bit = UInt32.max
        for (bit, (term, isRequired)) in query.terms.enumerated() {
            entries[term, default: blank].is_scored = true
            guard isRequired else { continue }
            entries[term, default: blank].required_bit = UInt32(bit)
            nexa_text_bits_set(&matcher.required_terms, UInt32(bit))
        }
        for term in query.words { entries[term, default: blank].is_word = true }
        for term in query.excludedTerms { entries[term, default: blank].is_excluded = true }

        var pool: [UInt8] = []
        var prefixes: [nexa_text_prefix] = []
        for (index, prefix) in (query.prefixes + query.excludedPrefixes).enumerated() {
            prefixes.append(nexa_text_prefix(offset: UInt32(pool.count), len: UInt32(prefix.bytes.count)))
            pool += prefix.bytes
            for stem in prefix.stems { entries[stem, default: blank].prefixes |= 1 << index }
            if prefix.isRequired { matcher.required_prefixes |= 1 << index }
            if index >= query.prefixes.count { matcher.excluded_prefixes |= 1 << index }
        }

        var bit: UInt32 = 0
        for phrase in query.phrases {
            nexa_text_bits_set(&matcher.phrase_starts, bit)
            for word in phrase.words {
                nexa_text_bits_set(&entries[word, default: blank].phrase_words, bit)
                bit += 1
            }
            if phrase.isExcluded {
                nexa_text_bits_set(&matcher.excluded_ends, bit - 1)
            } else {
                nexa_text_bits_set(&matcher.required_ends, bit - 1)
            }
        }

        var sorted: [nexa_text_entry] = []
        for (term, var entry) in entries.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            (entry.offset, entry.len) = (UInt32(pool.count), UInt32(term.count))
            pool += term
            sorted.append(entry)
        }
        (matcher.pool, matcher.entries, matcher.prefixes) = (Self.copy(pool), Self.copy(sorted), Self.copy(prefixes))
        (matcher.entry_count, matcher.prefix_count) = (UInt32(sorted.count), UInt32(prefixes.count))
        nexa_text_matcher_prepare(&matcher)
        compiled = UnsafeMutablePointer(mutating: Self.copy([matcher]))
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
