// The types of the fields in the steps of a move. The steps themselves are generated from the request
// table, into `MoveSteps.swift`.

import NexaDocumentModel
import NexaSystem
import NexaWire

/// What a field of a step can hold.
package protocol MoveValue: Sendable {
    var moveValue: MessagePackValue { get }
    /// Throws BAD_REQUEST if the field is missing or malformed.
    static func read(_ name: String, in fields: MoveFields) throws(DocumentError) -> Self
}

/// A `MoveValue` that is sent as a map.
package protocol MoveRecord: MoveValue {
    var value: MessagePackValue { get }
    init(_ fields: MoveFields) throws(DocumentError)
}

/// A step, without the name of its database.
package protocol MoveRequest: MoveRecord {
    associatedtype Response: MoveResponse
    static var type: MessageType { get }
}

package protocol MoveResponse: MoveRecord {
    /// The response is sent once a majority has this LSN, so a mover acts only on committed states.
    var lsn: LSN { get }
}

extension MoveRecord {
    package var moveValue: MessagePackValue { value }

    package static func read(_ name: String, in fields: MoveFields) throws(DocumentError) -> Self {
        try Self(try fields.fields(name))
    }
}

extension MoveFields {
    package func value<Value: MoveValue>(_ name: String) throws(DocumentError) -> Value { try Value.read(name, in: self) }
}

extension MessagePackValue {
    /// A map without the entries that are null.
    init(present entries: [Entry]) { self = .map(entries.filter { $0.value != .null }) }
}

extension Bool: MoveValue {
    package var moveValue: MessagePackValue { .bool(self) }

    package static func read(_ name: String, in fields: MoveFields) throws(DocumentError) -> Bool {
        try fields.read(name) { if case .bool(let flag) = $0 { flag } else { nil } }
    }
}

extension UInt64: MoveValue {
    package var moveValue: MessagePackValue { .uint(self) }
    package static func read(_ name: String, in fields: MoveFields) throws(DocumentError) -> UInt64 { try fields.number(name) }
}

extension String: MoveValue {
    package var moveValue: MessagePackValue { .string(self) }
    package static func read(_ name: String, in fields: MoveFields) throws(DocumentError) -> String { try fields.text(name) }
}

extension [UInt8] {
    var moveValue: MessagePackValue { .binary(self) }
}

extension Array: MoveValue where Element: MoveValue {
    package var moveValue: MessagePackValue { .array(map(\.moveValue)) }

    package static func read(_ name: String, in fields: MoveFields) throws(DocumentError) -> [Element] {
        var elements: [Element] = []
        for each in try fields.array(name) { elements.append(try Element.read(name, in: MoveFields(.map([.init(name, each)])))) }
        return elements
    }
}

extension StreamPosition: MoveValue {
    package var moveValue: MessagePackValue { token }

    package static func read(_ name: String, in fields: MoveFields) throws(DocumentError) -> StreamPosition {
        try fields.token(name)
    }
}

extension Placement: MoveRecord {}

/// A consumer without its database.
package struct MoveConsumer: MoveRecord {
    package let value: MessagePackValue

    package init(_ consumer: Consumer) { value = consumer.portable }
    package init(_ fields: MoveFields) { value = fields.map }

    package func consumer(in database: String) throws(DocumentError) -> Consumer {
        try Consumer(portable: MoveFields(value), in: database)
    }
}
