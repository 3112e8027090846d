import NexaDocumentModel
import NexaDocuments
import NexaGeometry
import NexaStorage
import NexaSystem
import NexaWire

/// The next step of a `NearOrder`.
enum NearStep {
    /// The key is valid until the next step.
    case document(key: UnsafeRawBufferPointer, distance: Double)
    /// It has done a bounded amount of work, about that of reading so many bytes.
    case working(Int)
    case end
}

/// The keys of the candidates of a `$near`, by distance and then by key.
protocol NearOrder: AnyObject {
    /// Index entries and documents that it has read so far.
    var entryCount: Int { get }
    var scannedCount: Int { get }
    func next() throws(DocumentError) -> NearStep
    func park()
}

/// Without an index that serves: sorts the distances of all matches, within the work memory.
final class SortedDistances: NearOrder {
    private static let stepNanoseconds: UInt64 = 500_000
    /// For `StepClock`: enough to make it read the time.
    private static let stepWork: Int = 256 << 10

    private let near: NearCondition
    private let context: WorkContext
    private let matches: MatchScan
    private let sorter: ExternalSort
    /// What is sorted for a match: `{d: distance}`.
    private let row = OutputBytes(capacity: 16)
    private var isScanned: Bool = false
    private var isReturned: Bool = false

    init(_ matches: MatchScan, _ near: NearCondition, _ request: MatchRequest, _ context: WorkContext) {
        (self.matches, self.near, self.context) = (matches, near, context)
        let path: FieldPath = Array("d".utf8).withUnsafeBytes { FieldPath($0)! }
        sorter = ExternalSort(
            SortSpec(keys: [.init(path: path, isDescending: false)]), behind: request.start, capacity: request.count ?? .max,
            context)
    }

    var entryCount: Int { matches.entryCount }
    var scannedCount: Int { matches.scannedCount }

    func park() { matches.park() }

    func next() throws(DocumentError) -> NearStep {
        var clock = StepClock(StepBudget(nanoseconds: Self.stepNanoseconds), deadline: nil)
        let isReady: Bool = try sorter.resume { count throws(DocumentError) in try clock.isTimeUp(after: count, context) }
        guard isReady else { return .working(Self.stepWork) }
        guard isScanned else {
            let outcome: StepOutcome = try matches.each(&clock, context) { [near, row, sorter] view throws(DocumentError) in
                row.removeAll()
                row.writeMapHeader(1)
                row.writeString("d")
                row.writeDouble(near.nearest(in: view.bytes)?.distance ?? .infinity)
                try sorter.offer(DocumentView(key: view.key, bytes: row.bytes, flags: [], lsn: 0))
                return sorter.isPending ? .full : nil
            }
            if outcome == .done {
                isScanned = true
                matches.park()
                sorter.finish()
            }
            return .working(Self.stepWork)
        }
        if isReturned { try sorter.advance() }
        isReturned = sorter.current != nil
        guard let record: SortRecord = sorter.current, case .value(let value) = record.value(0) else { return .end }
        return .document(key: record.key, distance: UpdateNumber(value)?.asDouble ?? .infinity)
    }
}
