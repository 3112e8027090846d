import NexaDocumentModel
import NexaWire

/// `$graphLookup`: a breadth-first search for each row. Each value is probed once and each document
/// is visited once, so cycles end and a document has the depth of its shortest path.
final class GraphLookupStage: JoinStage {
    struct Plan {
        /// Finds documents by `key`, which is `connectToField`, and by `restrictSearchWithMatch`.
        let join: AdaptiveJoin
        let key: JoinField
        let start: Int32
        /// Reads `connectFromField`.
        let edges: LocalValues
        var depthMax: UInt64 = .max
        var depthField: Target?
    }

    private final class Visitor: Stage {
        unowned(unsafe) var owner: GraphLookupStage!

        override func take(_ document: ValueBytes) throws(DocumentError) -> Flow {
            try owner.visit(document)
            return .more
        }
    }

    private let plan: Plan
    /// Every value that has been reached, in that order, with its depth as the ordinal. Those from
    /// `current` on are the queue.
    private let values: GroupTable
    private var current: GroupTable.Group?
    /// The `_id` of each visited document.
    private let visited: GroupTable
    private let starts: LocalValues
    private let visitor: Visitor
    private let shaped: RowBuffer

    init(_ plan: Plan, _ target: Target, _ program: ExpressionProgram, stage number: Int, _ work: WorkClock) {
        self.plan = plan
        (values, visited) = (GroupTable([], for: "$graphLookup", work), GroupTable([], for: "$graphLookup", isBinary: true, work))
        (starts, visitor, shaped) = (LocalValues([], work), Visitor(work), RowBuffer(work.context))
        super.init(plan.join, target, "$graphLookup", program, stage: number, work)
        visitor.owner = self
    }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        try held.append(row)
        program.begin(stage: number)
        let start: ValueBytes = try program.evaluate(plan.start, row)
        try starts.read(start, orNull: false)
        try reach(starts, depth: 0)
        (current, isHolding) = (values.first, true)
        return .stop
    }

    private func reach(_ found: LocalValues, depth: UInt64) throws(DocumentError) {
        for value in found.values.elements {
            let count: Int = values.count
            let group: GroupTable.Group = try values.group(value)
            if values.count > count { group.pointee.tag = depth }
        }
    }

    override func resume() throws(DocumentError) -> Flow {
        while let group = current {
            try plan.key.local.set(values.key(group))
            guard try inner.feed(to: visitor) == .more else { return .pause }
            inner.restart()
            current = group.pointee.next
            if current != nil, try work.isTimeUp(after: 0) { return .pause }
        }
        return try handOn()
    }

    private func visit(_ document: ValueBytes) throws(DocumentError) {
        // Unlike in a filter, null does not equal a missing field.
        if values.key(current!).isNullOrMissing, plan.key.field.find(in: document) == nil { return }
        guard var fields = FieldWalk(document), fields.next() else { return }
        let (count, depth): (Int, UInt64) = (visited.count, current!.pointee.tag)
        // `_id` is the first field.
        _ = try visited.group(fields.value)
        guard visited.count > count else { return }
        if depth < plan.depthMax {
            try plan.edges.read(document, orNull: false)
            try reach(plan.edges, depth: depth + 1)
        }
        guard let target = plan.depthField else {
            _ = try documents.take(document)
            return
        }
        program.begin(stage: number)
        program.variables[target.variable] = try program.value(Int(depth))
        defer { shaped.release() }
        try target.shape.apply(to: document, program, into: shaped)
        _ = try documents.take(shaped.bytes)
    }

    override func endRow() {
        super.endRow()
        values.removeAll()
        visited.removeAll()
    }
}
