import NexaStorage
import NexaWire

/// `$lookup`: adds to each row a list of the documents of another collection in which a field equals a field of the row.
///
/// The other collection is read once, into a table by the values of its field. If that takes too much memory, or if the documents
/// can be found by key or by an index, each row makes a search of its own instead.
final class LookupStage: Stage {
    struct Options {
        /// Nil: there is no such collection, and so no document in it.
        var collection: Collection?
        /// The field of the other collection.
        var foreignField: FieldPath
        /// The field of this row.
        var localField: [Segment]
        /// Writes the list into the row, as the value of `variable`.
        var shape: RowShape
        var variable: Int
    }

    struct Segment {
        let name: [UInt8]
        /// The element that the name selects in an array, if it is a number without leading zeros.
        let index: Int?

        init(_ name: ArraySlice<UInt8>) {
            let text = String(decoding: name, as: UTF8.self)
            self.name = Array(name)
            index = Int(text).flatMap { $0 >= 0 && String($0) == text ? $0 : nil }
        }
    }

    private enum Method {
        case undecided, loading, table, search
    }

    private let options: Options
    private let source: PipelineSource
    private let program: ExpressionProgram
    private let number: Int
    private let table: LookupTable
    private var method = Method.undecided
    private var scan: MatchScan?
    /// The row that waits for its documents.
    private let held = OutputBytes()
    private var isHolding = false
    private let documents: ListStage
    private let list = OutputBytes()
    private let made = OutputBytes()
    private var buffer: OutputBytes?

    init(
        _ options: Options, _ source: PipelineSource, byteCountMax: Int, _ program: ExpressionProgram, stage number: Int,
        _ work: WorkClock
    ) {
        self.options = options
        self.source = source
        self.program = program
        self.number = number
        table = LookupTable(options.foreignField, byteCountMax: byteCountMax)
        documents = ListStage(work)
        super.init(work)
    }

    override var isPending: Bool { isHolding }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        if method == .table { return try join(row) }
        held.removeAll()
        held.append(row)
        isHolding = true
        return .stop
    }

    override func resume() throws(DocumentError) -> Flow {
        if method == .undecided { try decide() }
        if method == .loading, try !load() { return .pause }
        if method == .table {
            isHolding = false
            return try join(held.bytes)
        }
        if scan == nil { scan = try search(held.bytes) }
        guard
            try read({ document throws(DocumentError) in
                _ = try documents.take(document)
                return true
            })
        else { return .pause }
        isHolding = false
        let flow = try handOn(held.bytes)
        // The scans of a search are too short to end the step, and a stage such as `$count` takes every row.
        return try work.isTimeUp(after: held.byteCount) ? .pause : flow
    }

    private func decide() throws(DocumentError) {
        guard let collection = options.collection else {
            method = .table
            return
        }
        guard !source.hasFastWay(to: options.foreignField, in: collection) else {
            method = .search
            return
        }
        method = .loading
        scan = try source.matches(collection, .none)
    }

    /// Reads the other collection into the table; false: the step's time is up.
    private func load() throws(DocumentError) -> Bool {
        var isTooLarge = false
        guard
            try read({ document throws(DocumentError) in
                isTooLarge = !table.add(document)
                return !isTooLarge
            })
        else { return false }
        if isTooLarge { table.removeAll() }
        method = isTooLarge ? .search : .table
        return true
    }

    /// Gives the documents of the scan to `body` until it answers false, and drops the scan; false: the step's time is up.
    private func read(_ body: (ValueBytes) throws(DocumentError) -> Bool) throws(DocumentError) -> Bool {
        var clock = work.restOfStep
        let computed = ComputedFields(path: options.foreignField.text).intersection(ComputedFields(availableIn: source.shape))
        let outcome = try scan!.each(&clock, work.context) { view throws(DocumentError) in
            try body(computed.added(to: view, in: &buffer)) ? nil : .full
        }
        if outcome == .paused { return false }
        scan = nil
        return true
    }

    // MARK: Rows

    /// The values that the foreign field is compared with: those at the local path, or null if there
    /// are none, as in an empty array.
    private func wanted(_ row: ValueBytes) -> ContiguousArray<ValueBytes> {
        var values: ContiguousArray<ValueBytes> = []
        collect(row, depth: 0, into: &values)
        if values.isEmpty { values.append(program.single.null) }
        return values
    }

    /// The path enters an array by index, or else each map in it. An array at its end stands for
    /// its elements.
    private func collect(_ value: ValueBytes, depth: Int, into values: inout ContiguousArray<ValueBytes>) {
        let isAtEnd = depth == options.localField.count
        guard value.isArray else {
            if value.count == 0 { return }
            if isAtEnd { return values.append(value) }
            let field = options.localField[depth].name.withUnsafeBytes { ExpressionProgram.field(value, $0) }
            return collect(field, depth: depth + 1, into: &values)
        }
        var elements = ElementWalk(value)
        var position = 0
        while let element = elements.next() {
            if isAtEnd {
                values.append(element)
            } else if let index = options.localField[depth].index {
                if position == index { return collect(element, depth: depth + 1, into: &values) }
            } else if element.isMap {
                collect(element, depth: depth, into: &values)
            }
            position += 1
        }
    }

    /// The documents that belong to this row.
    private func search(_ row: ValueBytes) throws(DocumentError) -> MatchScan {
        let values = wanted(row)
        list.removeAll()
        list.writeMapHeader(1)
        options.foreignField.text.withUnsafeBytes { list.writeString(bytes: $0) }
        list.writeMapHeader(1)
        list.writeString("$in")
        list.writeArrayHeader(values.count)
        for value in values { list.append(value) }
        // The bounds of so many values in an index would take much more memory than the values.
        let hint = values.count > FilterLimits().memberCountMax ? IndexDefinition.noIndexName : nil
        return try source.matches(options.collection!, list.bytes, sort: nil, hint: hint, limits: .storedValues).scan
    }

    private func join(_ row: ValueBytes) throws(DocumentError) -> Flow {
        try table.find(wanted(row)) { document throws(DocumentError) in _ = try documents.take(document) }
        return try handOn(row)
    }

    /// Puts the documents that were found into the row.
    private func handOn(_ row: ValueBytes) throws(DocumentError) -> Flow {
        list.removeAll()
        documents.append(to: list)
        documents.removeAll()
        program.begin(stage: number)
        program.variables[options.variable] = list.bytes
        made.removeAll()
        try options.shape.apply(to: row, of: row, program, into: made)
        return try next.take(made.bytes)
    }
}
