/// Weighted reciprocal rank fusion (Cormack, Clarke and Buettcher, SIGIR 2009) of a text ranking
/// and a vector ranking:
///
///     score(d) = textWeight / (rankConstant + textRank(d)) + vectorWeight / (rankConstant + vectorRank(d))
///
/// Ranks start at 1, and a ranking without the document adds nothing. Only ranks count, so BM25
/// scores and vector similarities need no common scale.
package struct RankFusion: Equatable, Sendable {
    package struct Result: Equatable, Sendable {
        package var score: Double
        /// The document's position in each ranking, from 0.
        package var textIndex: Int?
        package var vectorIndex: Int?
    }

    package var textWeight: Double = 1
    package var vectorWeight: Double = 1
    /// The paper's value. A larger one flattens the advantage of the first ranks.
    package var rankConstant: Int = 60

    package init() {}

    /// Fuses two rankings of distinct keys, each best first. Equal scores are in key order. A
    /// document that only a ranking of weight 0 contains is omitted.
    package func fuse(text: [[UInt8]], vector: [[UInt8]]) -> [Result] {
        var results: [[UInt8]: Result] = Dictionary(minimumCapacity: text.count + vector.count)
        for (index, key) in text.enumerated() {
            results[key] = Result(score: textWeight / Double(rankConstant + index + 1), textIndex: index)
        }
        for (index, key) in vector.enumerated() {
            var result: Result = results[key] ?? Result(score: 0)
            result.score += vectorWeight / Double(rankConstant + index + 1)
            result.vectorIndex = index
            results[key] = result
        }
        return results.lazy.filter { $0.value.score > 0 }.sorted { a, b in
            a.value.score == b.value.score ? a.key.lexicographicallyPrecedes(b.key) : a.value.score > b.value.score
        }.map(\.value)
    }
}
