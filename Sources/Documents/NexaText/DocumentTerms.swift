import CText

/// The distinct terms of one document in bytewise order, with their weighted frequencies.
///
/// Confined to one thread. Reuse it: `collect` allocates only when a document is larger than the
/// ones before it.
package final class DocumentTerms {
    /// Bounds the memory and the log record of one document.
    package static let termCountMax = 250_000

    private let terms: UnsafeMutablePointer<nexa_text_terms>

    package init() {
        terms = .allocate(capacity: 1)
        terms.initialize(to: nexa_text_terms())
    }

    deinit {
        nexa_text_terms_free(terms)
        terms.deallocate()
    }

    /// Replaces the contents by the terms of the MessagePack map `document`. After an error the
    /// contents are empty.
    package func collect(_ document: UnsafeRawBufferPointer, schema: TextSchema) throws(TextError) {
        nexa_text_terms_reset(terms, schema.analyzer.tokenizer, UInt32(Self.termCountMax))
        for index in schema.fields.indices {
            terms.pointee.weight = UInt32(schema.fields[index].weight)
            schema.forEachValue(ofField: index, in: document, terms) { context, value, count in
                guard let text = stringBytes(value, count) else { return false }
                return !nexa_text_terms_add(context!.assumingMemoryBound(to: nexa_text_terms.self), text.baseAddress, text.count)
            }
        }
        guard nexa_text_terms_finish(terms) else {
            throw TextError("The document has more than \(Self.termCountMax) distinct terms for the text index")
        }
    }

    package var count: Int { Int(terms.pointee.count) }

    /// BM25's document length: the sum over the fields of weight times the number of words,
    /// compounds and unigrams, without stop words. It saturates, and no frequency exceeds it.
    package var length: UInt32 { terms.pointee.length }

    /// Valid until the next `collect`.
    package func term(at index: Int) -> UnsafeRawBufferPointer {
        let entry = entry(at: index)
        return UnsafeRawBufferPointer(start: terms.pointee.bytes + Int(entry.offset), count: Int(entry.len))
    }

    /// The sum over the fields of weight times occurrences: at least 1, saturating.
    package func frequency(at index: Int) -> UInt32 { entry(at: index).frequency }

    /// Bit `i` is set if the term occurs at a position of a string that is `i` modulo 8.
    package func positions(at index: Int) -> UInt8 { entry(at: index).positions }

    private func entry(at index: Int) -> nexa_text_term {
        precondition(index >= 0 && index < count)
        return terms.pointee.entries[index]
    }
}
