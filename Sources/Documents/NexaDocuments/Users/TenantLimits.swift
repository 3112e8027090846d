import NexaDocumentModel
import NexaWire

/// The limits of a database or user. Each is off unless it is set.
package struct TenantLimits: Equatable, Sendable {
    package enum Kind: String, CaseIterable, Sendable {
        case storedBytes = "max_stored_bytes"
        case connections = "max_connections"
        case streams = "max_streams"
        case requestMilliseconds = "max_request_ms"

        /// A request time is at most a year, so that it fits the clock in nanoseconds.
        var valueMax: Int64 { self == .requestMilliseconds ? 365 * 86_400_000 : 1 << 60 }
    }

    private var values: InlineArray<4, Int> = .init(repeating: 0)

    package init() {}

    package subscript(kind: Kind) -> Int? {
        get { values[Self.place(of: kind)] > 0 ? values[Self.place(of: kind)] : nil }
        set { values[Self.place(of: kind)] = newValue ?? 0 }
    }

    private static func place(of kind: Kind) -> Int {
        switch kind {
        case .storedBytes: 0
        case .connections: 1
        case .streams: 2
        case .requestMilliseconds: 3
        }
    }

    package var isEmpty: Bool { self == TenantLimits() }

    package static func == (left: TenantLimits, right: TenantLimits) -> Bool {
        (0..<4).allSatisfy { left.values[$0] == right.values[$0] }
    }

    /// Parses the field `limits` of a request.
    package init(requested value: MessagePackValue) throws(DocumentError) {
        func bad(_ message: String) -> DocumentError { DocumentError(.badRequest, message, details: [.init("field", "limits")]) }
        guard let entries = value.mapValue else { throw bad("'limits' must be an object") }
        for entry in entries {
            guard let kind = entry.key.stringValue.flatMap(Kind.init) else {
                throw bad("'limits' takes only \(Kind.allCases.map(\.rawValue).joined(separator: ", "))")
            }
            if entry.value == .null { continue }
            guard let number = entry.value.intValue, (1...kind.valueMax).contains(number) else {
                throw bad("'\(kind.rawValue)' must be an integer from 1 to \(kind.valueMax); leave it out for no limit")
            }
            self[kind] = Int(number)
        }
    }

    /// Reads the `entries` of a map, and ignores the limits of later versions.
    package init(in map: MessagePackValue?) {
        for kind in Kind.allCases { self[kind] = map?["limits"]?[kind.rawValue]?.intValue.map { Int($0) } }
    }

    package var value: MessagePackValue {
        .map(Kind.allCases.compactMap { kind in self[kind].map { .init(kind.rawValue, .int(Int64($0))) } })
    }

    /// The field `limits` of a catalog entry or response, unless there are none.
    package var entries: [MessagePackValue.Entry] { isEmpty ? [] : [.init("limits", value)] }
}
