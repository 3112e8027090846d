import NexaDocumentModel
import NexaQuery
import NexaWire

/// A hash join whose build side is a `LookupTable`, or a `LookupFile` if that gets full. A probe
/// finds candidates by the hash of their keys, and passes on those that match the filter, each once
/// and in the order of the build side.
final class HashJoin: RowSource {
    private final class Builder: Stage {
        unowned(unsafe) var owner: HashJoin!

        override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
            guard let file = owner.file else { return try owner.table!.add(row, owner.keys) ? .more : .stop }
            try file.add(row, owner.keys)
            return .more
        }
    }

    private(set) var isBuilt = false
    /// Of the current probe.
    private(set) var examined = JoinCosts.Run()

    private let input: any RowSource
    private let keys: JoinKeys
    private let filter: CompiledFilter
    private let byteCountMax: Int
    private let work: WorkClock
    private let builder: Builder
    private var table: LookupTable?
    private var file: LookupFile?
    private var isInputOver = false
    private var hashes: ReservedList<UInt64>
    private var candidates: ReservedList<LookupCandidate>
    /// How many of the hashes have been looked up, and how many candidates fetched.
    private var progress = (probed: 0, fetched: 0)
    private var evaluation = FilterProgress()

    init(building input: any RowSource, _ keys: JoinKeys, _ filter: CompiledFilter, byteCountMax: Int, _ work: WorkClock) {
        (self.input, self.keys, self.filter, self.byteCountMax, self.work) = (input, keys, filter, byteCountMax, work)
        builder = Builder(work)
        hashes = ReservedList(work.context, for: "$lookup")
        candidates = ReservedList(work.context, for: "$lookup")
        builder.owner = self
    }

    /// Call it until it returns true; false: the step's time is up. `isBuilt` stays false if the
    /// rows do not fit in memory and may not spill.
    func build(maySpill: Bool) throws(DocumentError) -> Bool {
        if table == nil, file == nil { table = LookupTable(byteCountMax: byteCountMax, work) }
        while !isInputOver {
            let flow = try input.feed(to: builder)
            if flow == .pause { return false }
            input.restart()
            isInputOver = flow == .more
            guard flow == .stop else { break }
            table = nil
            guard maySpill else { return true }
            file = try LookupFile(byteCountMax: byteCountMax, work)
        }
        isBuilt = try file?.finish() ?? true
        return isBuilt
    }

    /// False if it cannot serve the current outer row.
    func beginProbe() throws(DocumentError) -> Bool {
        hashes.removeAll()
        return isBuilt ? try keys.appendOuterHashes(to: &hashes) : false
    }

    func feed(to sink: Stage) throws(DocumentError) -> Flow {
        while progress.probed < hashes.count {
            try probe(hashes.elements[progress.probed])
            progress.probed += 1
            if progress.probed < hashes.count {
                if try work.isTimeUp(after: 0) { return .pause }
            } else if progress.probed > 1 {
                try candidates.elements.sortStably { [work] left, right throws(DocumentError) in
                    try work.note()
                    return left.position < right.position
                }
            }
        }
        examined.documentCount = candidates.count
        while progress.fetched < candidates.count {
            let candidate = candidates.elements[progress.fetched]
            let isRepeated = progress.fetched > 0 && candidates.elements[progress.fetched - 1].position == candidate.position
            progress.fetched += 1
            if !isRepeated, try pass(candidate, to: sink) == .stop { return .stop }
            if try work.isTimeUp(after: candidate.byteCount) { return .pause }
        }
        return .more
    }

    func restart() {
        (progress, examined) = ((0, 0), JoinCosts.Run())
        candidates.removeAll()
    }

    func park() { input.park() }

    private func probe(_ hash: UInt64) throws(DocumentError) {
        func add(_ candidate: LookupCandidate) throws(DocumentError) { try candidates.append(candidate) }
        try table?.find(hash, add)
        try file?.find(hash, add)
    }

    private func pass(_ candidate: LookupCandidate, to sink: Stage) throws(DocumentError) -> Flow {
        let row =
            try file?.read(candidate)
            ?? ValueBytes(start: UnsafeRawPointer(bitPattern: candidate.address), count: candidate.byteCount)
        guard try work.matches(row, filter, &evaluation) else {
            // The matches were counted when the table was built.
            work.joinedDocumentCount += 1
            return .more
        }
        examined.usefulCount += 1
        return try sink.take(row)
    }
}
