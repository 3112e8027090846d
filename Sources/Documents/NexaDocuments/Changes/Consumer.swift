import NexaDocumentModel
import NexaSystem
import NexaWire

/// A named position in the WAL, like a logical replication slot of PostgreSQL.
package struct Consumer: Equatable, Sendable {
    /// Its relation to the database that has its name. The raw values are stored.
    package enum Tenure: UInt8, Sendable {
        /// It belongs to that database or, while there is none, to the next one.
        case current = 0
        /// Its database was dropped or renamed. It remains for reading the last events.
        case ended = 1
        /// It has ended, and was opened again before the name had a new database. That may also have
        /// been meant as a consumer for the new one, whose first writes it must then not miss.
        case reopened = 2
    }

    /// The consumer with which a move retains the WAL.
    package static let moveName: String = "nexadb.move"
    /// How long an ended consumer outlives its last change: a week.
    static let graceMicroseconds: Int64 = 7 * 86_400 * 1_000_000

    package let database: String
    package let name: String
    package var position: StreamPosition
    package var isLive: Bool
    /// When it was created, last advanced or ended, in microseconds since 1970.
    package var updatedAt: Int64
    package var scope: ConsumerScope = .undecided
    package var tenure: Tenure = .current

    package init(database: String, name: String, position: StreamPosition, isLive: Bool, updatedAt: Int64) {
        (self.database, self.name, self.position, self.isLive, self.updatedAt) = (database, name, position, isLive, updatedAt)
    }

    /// Whether no request can use it any more, so that it retains nothing and can be deleted.
    /// `hasDatabase`: a database has its name.
    package func isObsolete(hasDatabase: Bool, now: Int64) -> Bool {
        tenure != .current && (now - Self.graceMicroseconds > updatedAt || (hasDatabase && tenure == .ended))
    }

    /// Whether a user finds it under its name. The rights of a restricted user end with a database.
    package func isVisible(hasDatabase: Bool, isRestricted: Bool, now: Int64) -> Bool {
        tenure == .current || !(hasDatabase || isRestricted || isObsolete(hasDatabase: false, now: now))
    }

    /// Whether storing it needs cluster version 2.0.
    var needsRelease20: Bool { scope != .undecided || tenure != .current }

    /// Its position, with its scope if it has one.
    var storedToken: [UInt8] { ResumeToken.encode(position, scope: scope == .undecided ? nil : scope) }

    /// As a move sends it.
    package var portable: MessagePackValue {
        ["name": .string(name), "position": .binary(storedToken), "live": .bool(isLive), "updated_at": .int(updatedAt)]
    }

    package init(portable fields: MoveFields, in database: String) throws(DocumentError) {
        let token: ResumeToken.Content = try fields.read("position") {
            if case .binary(let bytes) = $0 { bytes.withUnsafeBytes(ResumeToken.content) } else { nil }
        }
        self.init(
            database: database, name: try fields.text("name"), position: token.position, isLive: fields.flag("live"),
            updatedAt: try fields.read("updated_at", \.intValue))
        scope = token.scope ?? .undecided
        try Catalog.check(name, isNameOf: "consumer")
    }
}
