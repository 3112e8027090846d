import NexaDocumentModel
import NexaDocuments
import NexaStorage

extension KeyRange {
    /// The part of the range in one of `alternatives`, if no other has documents at `snapshot`.
    func narrowed(toPresentOf alternatives: [KeyRange], _ collection: Collection, _ snapshot: Snapshot, _ reader: Reader)
        throws(DocumentError) -> KeyRange
    {
        let ranges = alternatives.map(intersection)
        var present: [KeyRange] = []
        for range in ranges where try CollectionScan(snapshot, reader, collection, range: range).stand()?.isValid == true {
            present.append(range)
        }
        return present.count > 1 ? self : present.first ?? ranges[0]
    }
}

extension FilterBounds {
    /// The longest list that is probed: the representations of a `TypeWrapper`, of which a
    /// collection usually has one.
    private static let probedValueCountMax = 3

    /// Narrows each short `$in` to one value if an index shows that no match has the others. That
    /// fixes the field, so the index can provide the order of the fields after it. Costs one seek for
    /// each value, and holds only at `snapshot`.
    func withPresentValues(
        for order: SortSpec.Key, _ engine: Engine, _ collection: Collection, _ snapshot: Snapshot, _ reader: Reader
    ) throws(DocumentError) -> FilterBounds {
        var result = self
        for (place, condition) in conditions.enumerated()
        where (2...Self.probedValueCountMax).contains(condition.values.ranges.count) {
            let index = collection.indexes.first { index in
                let paths = index.definition.keys.map(\.path.text)
                return index.usableFrom <= snapshot.lsn
                    && paths.drop { $0 != condition.path }.dropFirst().contains(order.path.text)
            }
            guard let index, case let facts = try index.facts(engine, reader, at: snapshot.lsn), facts.contains(.isThere)
            else { continue }
            var present: [FilterBounds] = []
            for range in condition.values.ranges {
                var narrowed = result
                narrowed.conditions[place] = Condition(
                    path: condition.path, values: ValueRanges(range), certainty: condition.certainty)
                if try narrowed.mayMatch(in: index, facts, snapshot, reader) { present.append(narrowed) }
            }
            if present.count == 1 { result = present[0] }
        }
        return result
    }

    private func mayMatch(in index: Index, _ facts: IndexFacts, _ snapshot: Snapshot, _ reader: Reader) throws(DocumentError)
        -> Bool
    {
        guard let bounds = IndexBounds(PlannedIndex(index, facts), self), bounds.intervals.count == 1 else { return true }
        let interval = IndexRun(index, bounds, mayRepeat: true).intervals[0]
        let entries = reader.makeIterator(lowerBound: interval.lower, upperBound: interval.upper, at: snapshot.lsn)
        do { try entries.seekToFirst() } catch { throw DocumentError(error) }
        return entries.isValid
    }
}
