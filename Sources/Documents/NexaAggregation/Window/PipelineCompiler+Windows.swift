import NexaDocumentModel
import NexaQuery
import NexaWire

/// `$setWindowFields`: a sort by the partition and by `sortBy`, then a `WindowStage`.
extension PipelineCompiler {
    private enum TimeUnit: String, CaseIterable {
        case year, quarter, month, week, day, hour, minute, second, millisecond

        /// Nil if it depends on the calendar.
        var milliseconds: Int64? {
            [.week: 604_800_000, .day: 86_400_000, .hour: 3_600_000, .minute: 60_000, .second: 1000, .millisecond: 1][self]
        }
    }

    private struct Window {
        var plan: WindowStage.Plan
        let setting: WindowFunction.Setting
        let keys: [SortSpec.Key]
        /// The field of a record with the value of `sortBy`, once a function needs it.
        var position: Int?
    }

    /// Holds a computed partition key for the sort. No request can name it as a path.
    private static let partitionField: [UInt8] = Array("$$partition".utf8)
    /// More rows than any partition has, and few enough that offsets cannot overflow.
    private static let offsetMax: Int64 = 1 << 53

    mutating func setWindowFields(_ value: ValueBytes) throws(DocumentError) -> [Stage] {
        let given: StageOptions = try options(
            "$setWindowFields", value, required: ["output"], optional: ["partitionBy", "sortBy"])
        guard var outputs = FieldWalk(given["output"]!) else { throw given.refuse("needs an object of fields as 'output'") }
        var keys: [SortSpec.Key] = []
        if let order = given["sortBy"] {
            guard order.isMap else { throw given.refuse("needs an object that maps fields to 1 or -1 as 'sortBy'") }
            do throws(DocumentError) { keys = try SortSpec(order)?.keys ?? [] } catch {
                throw PipelineError.located(error, stage: number)
            }
        }
        let records = RecordList(byteCountMax: byteCountMax, work.context)
        var window = Window(
            plan: .init(records: records), setting: .init(records: records, program: program, stage: number), keys: keys)
        var stages: [Stage] = []
        if let partition = given["partitionBy"] {
            var field: [UInt8] = Array(partition.textBytes?.dropFirst() ?? ValueBytes.none[...])
            var node: Int32 = try expressions.compile(partition)
            if program.nodes[Int(node)].op != .path || field.first == UInt8(ascii: "$") {
                field = Self.partitionField
                stages.append(ShapeStage(RowShape(.compute(node), at: [field[...]]), program, stage: number, work))
                _ = window.plan.shape.insert([field[...]], .drop)
                node = field.withUnsafeBytes { expressions.field(named: $0) }
            }
            guard let path = field.withUnsafeBytes({ FieldPath($0) }) else { throw given.refuse("needs a shorter 'partitionBy'") }
            window.plan.partition = node
            keys.insert(SortSpec.Key(path: path, isDescending: false), at: 0)
        }
        while outputs.next() {
            try program.charge(4096)
            let function: WindowFunction = try function(outputs.name.text, outputs.value, &window)
            let variable: (number: Int, node: Int32) = expressions.stageVariable()
            window.plan.functions.append((function, variable.number))
            guard window.plan.shape.insert(try path(given.operation, outputs.name), .compute(variable.node)) else {
                throw given.refuse("names '\(outputs.name.text)' twice, or a part of it")
            }
        }
        if !keys.isEmpty {
            stages.append(
                SortStage(
                    SortSpec(keys: keys, collation: work.collation), capacity: .max, byteCountMax: byteCountMax, source.engine,
                    work))
        }
        return stages + [WindowStage(window.plan, program, stage: number, work)]
    }

    /// `{function: argument, window?}`
    private mutating func function(_ field: String, _ value: ValueBytes, _ window: inout Window) throws(DocumentError)
        -> WindowFunction
    {
        let bounds: ValueBytes? = findValue("window", in: value)
        guard var walk = FieldWalk(value), walk.fieldCount == (bounds == nil ? 1 : 2), walk.next(),
            !walk.isNamed("window") || walk.next()
        else { throw refuse("$setWindowFields", "needs one function and at most a 'window' for '\(field)'") }
        let (name, argument): (String, ValueBytes) = (walk.name.text, walk.value)
        if let function = try rowFunction(name, argument, &window) {
            guard bounds == nil else { throw refuse(name, "takes no 'window'") }
            guard !window.keys.isEmpty || name == "$locf" else { throw refuse(name, "needs 'sortBy'") }
            return function
        }
        let frame: WindowFrame = try frame(name, bounds, &window)
        if name == "$derivative" || name == "$integral" {
            let given: StageOptions = try options(name, argument, required: ["input"], optional: ["unit"])
            let unit: TimeUnit? = try given.choice("unit")
            guard unit == nil || unit?.milliseconds != nil else { throw given.refuse("needs a 'unit' of a week or less") }
            guard bounds != nil || name == "$integral" else { throw given.refuse("needs a 'window'") }
            return CalculusFunction(
                name, input: try input(given["input"]!, &window), position: try position(name, &window),
                unit: unit?.milliseconds.map(Double.init), frame, window.setting)
        }
        if name == "$covariancePop" || name == "$covarianceSamp" {
            return CovarianceFunction(name, input: try input(argument, &window), frame, window.setting)
        }
        guard Accumulator.Operation(rawValue: name) != nil else { throw refuse(name, "is not a known window function") }
        let definition: [UInt8] = [0x81] + walk.entry
        let accumulator: Accumulator = try definition.span.withUnsafeBytes { definition throws(DocumentError) in
            try self.accumulator(ValueBytes(rebasing: walk.name.dropFirst()), definition)
        }
        let input: Int = window.plan.arguments.count
        window.plan.arguments.append(accumulator.argument)
        switch (accumulator.operation, frame.lower) {
        case (.first, _), (.last, _): return EndFunction(name, input: input, frame, window.setting)
        case (_, .unbounded): return AccumulatorFunction(accumulator, input: input, frame, window.setting)
        case (.sum, _), (.avg, _), (.count, _): return SlidingSumFunction(accumulator, input: input, frame, window.setting)
        case (.min, _), (.max, _): return SlidingExtremeFunction(name, input: input, frame, window.setting)
        default: return AccumulatorFunction(accumulator, input: input, frame, window.setting)
        }
    }

    /// The functions that have no frame; nil for any other name.
    private mutating func rowFunction(_ name: String, _ argument: ValueBytes, _ window: inout Window) throws(DocumentError)
        -> WindowFunction?
    {
        switch name {
        case "$documentNumber", "$rank", "$denseRank":
            guard FieldWalk(argument)?.fieldCount == 0 else { throw refuse(name, "needs an empty object") }
            return RankFunction(name, name == "$documentNumber" ? [] : window.keys, isDense: name == "$denseRank", window.setting)
        case "$shift":
            let given: StageOptions = try options(name, argument, required: ["output", "by"], optional: ["default"])
            let firstNode: Int = program.nodes.count
            let fallback: Int32 = try expressions.compile(given["default"] ?? program.single.null)
            guard !(firstNode..<program.nodes.count).contains(where: { program.nodes[$0].op == .path }) else {
                throw given.refuse("needs a constant as 'default'")
            }
            return ShiftFunction(
                input: try input(given["output"]!, &window), by: Self.clamped(Int64(try given.integer("by"))), fallback: fallback,
                window.setting)
        case "$locf": return CarryFunction(input: try input(argument, &window), window.setting)
        case "$linearFill":
            return LinearFillFunction(input: try input(argument, &window), position: try position(name, &window), window.setting)
        case "$expMovingAvg":
            let given: StageOptions = try options(name, argument, required: ["input"], optional: ["N", "alpha"])
            guard (given["N"] == nil) != (given["alpha"] == nil) else { throw given.refuse("needs either 'N' or 'alpha'") }
            let alpha: Double =
                given["N"] != nil
                ? 2 / (Double(try given.integer("N", atLeast: 1)) + 1) : UpdateNumber(given["alpha"]!)?.asDouble ?? 0
            guard given["N"] != nil || (alpha > 0 && alpha < 1) else { throw given.refuse("needs an 'alpha' between 0 and 1") }
            return MovingAverageFunction(input: try input(given["input"]!, &window), alpha: alpha, window.setting)
        default: return nil
        }
    }

    /// Adds a field to the records, and returns its number.
    private mutating func input(_ expression: ValueBytes, _ window: inout Window) throws(DocumentError) -> Int {
        window.plan.arguments.append(try expressions.compile(expression))
        return window.plan.arguments.count - 1
    }

    // MARK: Frames

    /// `{documents: [lower, upper]}` or `{range: [lower, upper], unit?}`
    private mutating func frame(_ name: String, _ value: ValueBytes?, _ window: inout Window) throws(DocumentError) -> WindowFrame
    {
        guard let value else { return WindowFrame() }
        let given: StageOptions = try options(
            "The window of \(name)", value, required: [], optional: ["documents", "range", "unit"])
        let (isRange, unit): (Bool, TimeUnit?) = (given["range"] != nil, try given.choice("unit"))
        guard isRange ? given["documents"] == nil : unit == nil else {
            throw given.refuse("needs either 'documents', or 'range' with an optional 'unit'")
        }
        guard let pair = given["range"] ?? given["documents"] else { return WindowFrame() }
        var elements = ElementWalk(pair)
        guard elements.remaining == 2 else { throw given.refuse("needs an array of a lower and an upper bound") }
        var (offsets, isCurrent): ([MessagePackValue?], [Bool]) = ([], [])
        while let element = elements.next() {
            let word: String? = element.textBytes?.text
            isCurrent.append(word == "current")
            if word == "unbounded" || word == "current" {
                offsets.append(word == "current" ? .int(0) : nil)
            } else if let whole = element.wholeNumber {
                offsets.append(.int(isRange && unit == nil ? whole : Int64(Self.clamped(whole))))
            } else if isRange, unit == nil, let real = UpdateNumber(element)?.asDouble, !real.isNaN {
                offsets.append(.double(real))
            } else {
                throw given.refuse(
                    "needs \"unbounded\", \"current\" or \(isRange && unit == nil ? "a number" : "an integer") as a bound")
            }
        }
        if let lower = offsets[0]?.doubleValue, let upper = offsets[1]?.doubleValue, lower > upper {
            throw given.refuse("has a lower bound above its upper bound")
        }
        guard isRange else {
            guard !window.keys.isEmpty || offsets == [nil, nil] else { throw given.refuse("needs 'sortBy'") }
            let bounds: [WindowFrame.Bound] = offsets.map { $0.map { .offset(Int($0.doubleValue!)) } ?? .unbounded }
            return WindowFrame(lower: bounds[0], upper: bounds[1])
        }
        let field: Int = try position(given.operation, &window)
        guard !window.keys[0].isDescending else { throw given.refuse("needs an ascending 'sortBy' for a range") }
        // "current" is the row itself, whereas 0 includes its peers.
        return WindowFrame(
            lower: isCurrent[0] ? .offset(0) : try bound(offsets[0], unit, window),
            upper: isCurrent[1] ? .offset(0) : try bound(offsets[1], unit, window), position: (field, unit != nil))
    }

    private mutating func bound(_ offset: MessagePackValue?, _ unit: TimeUnit?, _ window: Window) throws(DocumentError)
        -> WindowFrame.Bound
    {
        guard let offset else { return .unbounded }
        let start: MessagePackValue = positionExpression(window)
        guard let unit else {
            let distance: Int32? = if case .int(let whole) = offset { Int32(exactly: whole) } else { nil }
            return .value(try compile(["$add": [start, offset]]), distance: distance)
        }
        guard let milliseconds = unit.milliseconds else {
            return .value(try compile(["$dateAdd": ["startDate": start, "unit": .string(unit.rawValue), "amount": offset]]))
        }
        return .value(try compile(["$add": [start, .double(offset.doubleValue! * Double(milliseconds))]]))
    }

    /// The field of a record with the value of `sortBy`.
    private mutating func position(_ name: String, _ window: inout Window) throws(DocumentError) -> Int {
        guard window.keys.count == 1 else { throw refuse(name, "needs a 'sortBy' of one field") }
        if let position = window.position { return position }
        window.position = window.plan.arguments.count
        window.plan.arguments.append(try compile(positionExpression(window)))
        return window.position!
    }

    /// Server times are strings, and count as dates.
    private func positionExpression(_ window: Window) -> MessagePackValue {
        let text: [UInt8] = window.keys[0].path.text
        let reference: MessagePackValue = .string("$" + String(decoding: text, as: UTF8.self))
        return text.withUnsafeBytes(fields.rows.holdsTime) ? ["$toDate": reference] : reference
    }

    private mutating func compile(_ expression: MessagePackValue) throws(DocumentError) -> Int32 {
        let bytes: [UInt8] = expression.encoded()
        return try bytes.span.withUnsafeBytes { bytes throws(DocumentError) in try expressions.compile(bytes) }
    }

    private static func clamped(_ offset: Int64) -> Int { Int(min(max(offset, -offsetMax), offsetMax)) }
}
