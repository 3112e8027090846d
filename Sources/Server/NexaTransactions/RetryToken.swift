import NexaDocuments
import NexaWire

/// The history of a transaction's conflicts. The client passes it from a conflict to the next
/// BEGIN, so the node keeps nothing between attempts. It is opaque to clients, but not trusted.
///
///     [conflicts, microseconds of the last attempt, [[database, collection, id or nil], ...]]
package struct RetryToken: Equatable, Sendable {
    /// A document, or a whole collection if `key` is nil.
    package struct Target: Hashable, Sendable {
        package let collection: CollectionName
        package let key: DocumentKey?

        package init(_ collection: CollectionName, key: DocumentKey?) { (self.collection, self.key) = (collection, key) }

        package func overlaps(_ other: Target) -> Bool {
            collection == other.collection && (key == nil || other.key ?? key == key)
        }
    }

    private static let targetCountMax: Int = 8
    private static let byteCountMax: Int = 16 << 10
    /// One conflict may be chance.
    private static let claimConflictCount: Int = 2
    private static let claimMicrosecondsMax: Int = 100_000

    private var conflictCount: Int = 0
    private var microseconds: Int = 0
    package private(set) var targets: [Target] = []

    package init() {}

    package init?(decoding bytes: UnsafeRawBufferPointer) {
        guard bytes.count <= Self.byteCountMax, let value = try? MessagePackValue(decoding: bytes),
            let count = value[0]?.intValue, let microseconds = value[1]?.intValue, let targets = value[2]?.arrayValue,
            (0...1 << 40).contains(count), (0...1 << 40).contains(microseconds), targets.count <= Self.targetCountMax
        else { return nil }
        (conflictCount, self.microseconds) = (Int(count), Int(microseconds))
        for target in targets {
            guard let database = target[0]?.stringValue, let name = target[1]?.stringValue else { return nil }
            self.targets.append(
                Target(CollectionName(database: database, collection: name), key: target[2].flatMap { DocumentKey($0) }))
        }
    }

    package var encoded: [UInt8] {
        let list: [MessagePackValue] = targets.map {
            [.string($0.collection.database), .string($0.collection.collection), $0.key?.value ?? .null]
        }
        return MessagePackValue.array([.int(Int64(conflictCount)), .int(Int64(microseconds)), .array(list)]).encoded()
    }

    /// Whether the next attempt claims its targets even if nobody else has.
    package var isStarving: Bool { conflictCount >= Self.claimConflictCount }
    /// The duration of the next attempt's claim.
    package var claimNanoseconds: UInt64 { UInt64(min(2 * microseconds + 2_000, Self.claimMicrosecondsMax)) * 1_000 }

    /// Adds the conflict of an attempt that took `nanoseconds`. A phantom has a new key each time, so
    /// it stands for its collection, and so does a document once there are too many.
    package mutating func add(_ conflict: TransactionConflict, nanoseconds: UInt64) {
        conflictCount += 1
        microseconds = Int(nanoseconds / 1_000)
        guard let collection = conflict.collection, conflict.cause != .catalog else { return }
        var target = Target(collection, key: nil)
        if case .document(let key) = conflict.cause { target = Target(collection, key: key) }
        if targets.contains(target) || targets.contains(Target(collection, key: nil)) { return }
        if targets.count == Self.targetCountMax { target = Target(collection, key: nil) }
        targets = targets.filter { !$0.overlaps(target) }.suffix(Self.targetCountMax - 1) + [target]
    }
}
