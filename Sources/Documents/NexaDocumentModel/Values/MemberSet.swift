import NexaWire

/// The elements of a constant array in hash tables, which find what `equatesWithTimes` equates.
final class MemberSet {
    private let work: WorkClock
    private let values: ValueDictionary
    /// As timestamps: the elements that are ISO 8601 strings, and the server times among them.
    private var texts: ValueDictionary?
    private var serverTimes: ValueDictionary?

    init(_ array: ValueBytes, _ work: WorkClock) throws(DocumentError) {
        self.work = work
        values = ValueDictionary(for: "$in", work)
        var elements = ElementWalk(array)
        while let element = elements.next() {
            try work.note(element.count)
            _ = try values.insert(element)
            guard element.textBytes != nil, let instant: Timestamp = element.date else { continue }
            texts = try adding(instant, to: texts)
            if element.serverTime != nil { serverTimes = try adding(instant, to: serverTimes) }
        }
    }

    private func adding(_ instant: Timestamp, to known: ValueDictionary?) throws(DocumentError) -> ValueDictionary {
        let instants: ValueDictionary = known ?? ValueDictionary(for: "$in", work)
        _ = try instant.withValue { (key: ValueBytes) throws(DocumentError) -> Int? in try instants.insert(key) }
        return instants
    }

    func contains(_ value: ValueBytes) throws(DocumentError) -> Bool {
        if values.contains(value) { return true }
        if let instant: Timestamp = value.serverTime {
            return try instant.withValue { (key: ValueBytes) throws(DocumentError) -> Bool in
                values.contains(key) || texts?.contains(key) == true
            }
        }
        guard let serverTimes, let instant: Timestamp = value.date else { return false }
        return try instant.withValue { (key: ValueBytes) throws(DocumentError) -> Bool in serverTimes.contains(key) }
    }
}
