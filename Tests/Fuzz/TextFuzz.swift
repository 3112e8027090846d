// The analyzer, the query parser, the matcher and the highlighter on arbitrary bytes. The fast
// paths equal the general one, and the matcher agrees with the terms that the index would store.

import NexaText
import NexaWire

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzText(_ data: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    guard count > 2 else { return 0 }
    let input = UnsafeRawBufferPointer(start: data, count: count)
    let language = TextLanguage.allCases[Int(input[0]) % TextLanguage.allCases.count]
    let cut = 2 + Int(input[1]) * (count - 2) / 255
    let (search, text) = (UnsafeRawBufferPointer(rebasing: input[2..<cut]), UnsafeRawBufferPointer(rebasing: input[cut...]))
    guard let schema = try? TextSchema(language: language, fields: [.init(path: "t")]) else { preconditionFailure() }

    let both: [[[UInt8]]] = [false, true].map { isPlain in
        var terms: [[UInt8]] = []
        schema.analyzer.forEachToken(in: text, isPlain: isPlain) { token in
            precondition((1...TextAnalyzer.termByteCountMax).contains(token.term.count) && token.range.upperBound <= text.count)
            precondition(token.term.allSatisfy { $0 > 0x20 } && String(validating: token.term, as: UTF8.self) != nil)
            terms.append([UInt8](token.term))
        }
        return terms
    }
    precondition(both[0] == both[1])

    guard let query = try? TextQuery(search, schema: schema, match: input[0] < 128 ? .any : .all) else { return 0 }
    let value: MessagePackValue = ["t": .string(String(decoding: text, as: UTF8.self))]
    value.encoded().withUnsafeBytes { document in
        let collected = DocumentTerms()
        guard (try? collected.collect(document, schema: schema)) != nil else { preconditionFailure() }
        let terms = Set((0..<collected.count).map { [UInt8](collected.term(at: $0)) })
        let positive: [(isFound: Bool, isRequired: Bool)] =
            query.terms.map { (terms.contains($0.bytes), $0.isRequired) }
            + query.prefixes.map { (terms.contains(where: $0.covers), $0.isRequired) }
        let isExcluded =
            !terms.isDisjoint(with: query.excludedTerms) || query.excludedPrefixes.contains { terms.contains(where: $0.covers) }
        let isCandidate = !isExcluded && positive.contains { $0.isFound } && positive.allSatisfy { $0.isFound || !$0.isRequired }
        precondition(query.matches(document) ? isCandidate : !isCandidate || query.hasPhrases)
        for highlight in query.highlights(in: document, options: .init(fragmentLength: 20)) {
            let length = highlight.text.unicodeScalars.count
            precondition(length <= 20 && highlight.matches.allSatisfy { !$0.isEmpty && $0.upperBound <= length })
        }
    }
    return 0
}
