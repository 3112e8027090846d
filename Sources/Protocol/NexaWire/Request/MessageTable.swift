// What a node must know about a message type before it parses the payload. The rows are generated
// from the request table (Sources/Protocol/NexaWire/Table) and built once, on first use.

/// The properties of one message type.
package struct MessageRow: Sendable {
    /// The permission that a request requires.
    package enum Need: Equatable, Sendable {
        /// Served before login.
        case nothing
        /// Any user.
        case login
        case read, writeData, write, admin
        /// Another node, or an administrator.
        case replication
        /// A response, which no client may send.
        case never
    }

    /// Where a request runs.
    package enum Place: Equatable, Sendable {
        /// On the event loop, unless it is large or has to wait for the disk.
        case loop
        /// Always in the work pool.
        case pool
        /// Always on the event loop, because it changes the connection or its streams.
        case connection
        /// On connections between nodes. On all others the type is unknown.
        case peers
    }

    /// Which fields a request accepts besides its own and those of every request.
    enum Leniency: Sendable {
        case strict
        /// The defaults of clients.
        case defaults
        /// All, because a later version may send more before it knows this one.
        case open
    }

    let name: StaticString
    let need: Need
    let place: Place
    let isWrite: Bool
    let compactForm: CompactForm
    let fields: RequestFieldSet
    /// `fields`, and the indexed fields that it tolerates.
    let accepted: RequestFieldSet
    /// Those of `accepted` that need no check of `rules`.
    let unconditional: RequestFieldSet
    /// Never freed, for the same reason that `others` is no array.
    nonisolated(unsafe) let rules: UnsafeBufferPointer<FieldRule>
    /// The names of the fields that it accepts and that are not indexed, separated by spaces. An
    /// array would be retained by every thread that reads the row.
    let others: StaticString
    let leniency: Leniency

    /// - Parameters:
    ///   - isWrite: It changes documents or the catalog, so only a leader accepts it.
    ///   - compact: The positional fields of the compact form.
    ///   - fields: The other indexed fields that it takes.
    init(
        _ name: StaticString, _ need: Need, _ place: Place, isWrite: Bool = false, compact: [RequestField] = [],
        fields: [RequestField] = [], tolerated: [RequestField] = [], others: StaticString = "", rules: [FieldRule] = [],
        leniency: Leniency = .defaults
    ) {
        self.name = name
        self.need = need
        self.place = place
        self.isWrite = isWrite
        compactForm = CompactForm(compact)
        self.fields = RequestFieldSet(compact + fields)
        let defaults: [RequestField] = leniency == .strict ? [] : Self.defaults
        let all = leniency == .open ? RequestField.allCases : compact + fields + tolerated + Self.always + defaults
        let triggers = rules.map { $0.trigger(positional: compact) }
        accepted = RequestFieldSet(all)
        unconditional = RequestFieldSet(all.filter { !triggers.contains($0) })
        let storage = UnsafeMutableBufferPointer<FieldRule>.allocate(capacity: rules.count)
        _ = storage.initialize(fromContentsOf: rules)
        self.rules = UnsafeBufferPointer(storage)
        self.others = others
        self.leniency = leniency
    }
}

extension MessageType {
    /// The rows, indexed by type byte; never freed.
    nonisolated(unsafe) fileprivate static let rows: UnsafeMutablePointer<MessageRow> = {
        let rows = UnsafeMutablePointer<MessageRow>.allocate(capacity: 256)
        for type in allCases { (rows + Int(type.rawValue)).initialize(to: type.makeRow()) }
        return rows
    }()

    /// The protocol name, for error messages, logs and metric labels.
    package var name: String { "\(Self.rows[Int(rawValue)].name)" }
    /// The required permission. A request that asks for another operation (`drop_database: true`)
    /// requires the permission of that operation instead.
    package var need: MessageRow.Need { Self.rows[Int(rawValue)].need }
    package var place: MessageRow.Place { Self.rows[Int(rawValue)].place }
    /// Whether it changes documents or the catalog.
    package var isWrite: Bool { Self.rows[Int(rawValue)].isWrite }
    /// Whether the request takes the field.
    package func takes(_ field: RequestField) -> Bool { Self.rows[Int(rawValue)].fields.contains(field) }
}

/// The table for code that needs it at each request. It keeps the address of the rows, because each access to a global costs a
/// call that checks whether it is initialized.
package struct MessageTable: Sendable {
    nonisolated(unsafe) private let rows: UnsafeMutablePointer<MessageRow>

    package init() { rows = MessageType.rows }

    package func place(of type: MessageType) -> MessageRow.Place { rows[Int(type.rawValue)].place }
    package func isWrite(_ type: MessageType) -> Bool { rows[Int(type.rawValue)].isWrite }
    /// Whether the request takes a field that is not indexed.
    package func takes(_ name: StaticString, in type: MessageType) -> Bool {
        row(of: type).others.hasWord(UnsafeRawBufferPointer(start: name.utf8Start, count: name.utf8CodeUnitCount))
    }
    func unconditional(in type: MessageType) -> RequestFieldSet { rows[Int(type.rawValue)].unconditional }
    func row(of type: MessageType) -> MessageRow { rows[Int(type.rawValue)] }
    func compactForm(of type: MessageType) -> CompactForm { rows[Int(type.rawValue)].compactForm }
}
