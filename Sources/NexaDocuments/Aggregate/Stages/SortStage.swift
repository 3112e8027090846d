import NexaStorage
import NexaWire

/// `$sort`. If a `$limit` follows directly, only as many rows are held as it needs.
///
/// Rows that need more than `byteCountMax` are written to a temporary file as sorted runs, which are merged at the end.
final class SortStage: Stage {
    private enum Phase {
        case collecting
        /// The buffer is being written to the file. The row that did not fit into it is in `held`.
        case writing(isLast: Bool)
        case popping
        case merging(RunMerge)
        case over
    }

    let sort: SortSpec
    private let capacity: Int
    private let byteCountMax: Int
    private let engine: Engine
    private var buffer: SortBuffer
    private var phase = Phase.collecting
    private var file: SpillFile?
    private let held = OutputBytes()
    private var handedOnCount = 0
    /// The number of rows so far, in network byte order. Each row gets it as its key, so rows that sort equal keep the order in
    /// which they came.
    private var place: UInt64 = 0
    /// An index delivers the rows in this order already: they are handed on as they come.
    var isPassing = false

    /// `capacity`: the most rows that are needed.
    init(_ sort: SortSpec, capacity: Int, byteCountMax: Int, _ engine: Engine, _ work: WorkClock) {
        self.sort = sort
        self.capacity = capacity
        self.byteCountMax = byteCountMax
        self.engine = engine
        buffer = SortBuffer(spec: sort, capacity: capacity, byteCountMax: byteCountMax)
        super.init(work)
    }

    /// How many sorted rows are needed; nil: all.
    var neededCount: Int? { capacity == .max ? nil : capacity }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        if isPassing { return try next.take(row) }
        do throws(DocumentError) {
            try offer(row)
            return .more
        } catch {
            guard error.code == .resultTooLarge, buffer.count > 0 else { throw error }
        }
        held.removeAll()
        held.append(row)
        try startWriting(isLast: false)
        return .stop
    }

    private func offer(_ row: ValueBytes) throws(DocumentError) {
        place = (UInt64(bigEndian: place) + 1).bigEndian
        try withUnsafeBytes(of: place) { key throws(DocumentError) in
            try buffer.offer(DocumentView(key: key, bytes: row, flags: [], lsn: 0))
        }
    }

    private func startWriting(isLast: Bool) throws(DocumentError) {
        if file == nil { file = try SpillFile(work.context) }
        buffer.finish()
        phase = .writing(isLast: isLast)
    }

    override func finish() throws(DocumentError) {
        if file != nil { return try startWriting(isLast: true) }
        buffer.finish()
        phase = .popping
    }

    override var isPending: Bool {
        switch phase {
        case .collecting, .over: false
        case .writing, .popping, .merging: true
        }
    }

    override func resume() throws(DocumentError) -> Flow {
        switch phase {
        case .collecting, .over: return .more
        case .writing(let isLast):
            guard try write() else { return .pause }
            buffer = SortBuffer(spec: sort, capacity: capacity, byteCountMax: byteCountMax)
            if isLast {
                let sort = sort
                phase = .merging(try RunMerge(file!.makeReaders(byteCount: byteCountMax)) { sort.order($0, $1) })
            } else {
                phase = .collecting
                try offer(held.bytes)
                held.removeAll(keepingCapacity: false)
            }
            return .more
        case .popping:
            while let row = buffer.popBest() {
                if try next.take(row.bytes) == .stop { return .stop }
                if try work.isTimeUp(after: row.bytes.count) { return .pause }
            }
        case .merging(var merge):
            // `phase` gives up its copy of the merge, so that changing this one copies no memory.
            phase = .over
            while handedOnCount < capacity, let row = merge.record {
                handedOnCount += 1
                let flow = try next.take(row)
                try merge.next()
                let isTimeUp = try work.isTimeUp(after: row.count)
                if flow == .stop || isTimeUp {
                    phase = .merging(merge)
                    return flow == .stop ? .stop : .pause
                }
            }
        }
        phase = .over
        file = nil
        return .more
    }

    /// Writes the buffer as a run; false: the step's time is up.
    private func write() throws(DocumentError) -> Bool {
        while let row = buffer.popBest() {
            try file!.append(row.bytes)
            if try work.isTimeUp(after: row.bytes.count) { return false }
        }
        try file!.endRun()
        return true
    }
}

extension SortSpec {
    /// Below 0 if `left` comes before `right`, as in a `SortBuffer`.
    func order(_ left: ValueBytes, _ right: ValueBytes) -> Int32 {
        for key in keys {
            let order = Self.order(
                key.path.sortValue(in: left, descending: key.isDescending),
                key.path.sortValue(in: right, descending: key.isDescending))
            if order != 0 { return key.isDescending ? -order : order }
        }
        return 0
    }

    private static func order(_ left: SortValue, _ right: SortValue) -> Int32 {
        switch (left, right) {
        case (.emptyArray, .emptyArray), (.missing, .missing): 0
        case (.emptyArray, _): -1
        case (_, .emptyArray): 1
        case (.value(let left), .value(let right)): compareValues(left, right)
        case (.value(let left), .missing): left.isNullOrMissing ? 0 : 1
        case (.missing, .value(let right)): right.isNullOrMissing ? 0 : -1
        }
    }
}
