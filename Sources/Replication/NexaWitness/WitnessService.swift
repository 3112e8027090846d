// What a witness answers to each request. Confined to its event loop, which waits for the disk: there is nothing else for it to do.

import Logging
import NexaDocumentModel
import NexaLoginThrottle
import NexaReplication
import NexaSettings
import NexaSystem
import NexaWire

final class WitnessService {
    /// Connections at a time; one more is refused.
    static let connectionCountMax = 256

    let logger: Logger
    var connectionCount = 0
    private let records: WitnessRecords
    private let password: [UInt8]?
    private var throttle = LoginThrottle()

    init(records: WitnessRecords, password: String?, logger: Logger) {
        self.records = records
        self.password = password.map { Array($0.utf8) }
        self.logger = logger
    }

    var asksForPassword: Bool { password != nil }

    /// Whether CONNECT names the password; throws why not.
    func logIn(_ hello: MessagePackValue, address: [UInt8], now: UInt64 = BootTime.microseconds() * 1_000) throws(WireError) {
        guard let password else { return }
        guard let offered = hello["password"]?.stringValue else {
            throw WireError(.unauthenticated, "This witness requires a password (on the nodes: coordination-password-file)")
        }
        guard throttle.admit(user: "", address: address, now: now) == .now else {
            throw WireError(.unauthenticated, "Too many wrong passwords: try again in a few seconds")
        }
        guard Self.isEqual(Array(offered.utf8), password) else {
            throttle.failed(user: "", address: address, now: now)
            throw WireError(.unauthenticated, "Invalid password")
        }
        throttle.succeeded(user: "", address: address, now: now)
    }

    /// Takes equally long wherever the first difference is.
    private static func isEqual(_ left: [UInt8], _ right: [UInt8]) -> Bool {
        var difference = UInt8(left.count == right.count ? 0 : 1)
        for index in right.indices { difference |= right[index] ^ (index < left.count ? left[index] : 0) }
        return difference == 0
    }

    var greeting: MessagePackValue {
        .map([
            .init("status", "connected"), .init("server", "NexaDB witness"),
            .init("version", .string(NodeIdentity.currentVersion)), .init("role_in_cluster", "witness"), .init("features", []),
        ])
    }

    /// What it keeps, as far as it can be read.
    var status: MessagePackValue {
        let rows = records.allNames.map { name in
            let value = IOErrorLog.attempt("reading a record") { () throws(StorageError) in try records.read(name) } ?? nil
            return MessagePackValue.map([
                .init("name", .string(name)), .init("version", .uint(value?.version ?? 0)),
                .init("value", value.map { .string(String(decoding: $0.bytes, as: UTF8.self)) } ?? .null),
            ])
        }
        return .map([
            .init("role", "witness"), .init("version", .string(NodeIdentity.currentVersion)),
            .init("connections", .int(Int64(connectionCount))), .init("records", .array(rows)),
        ])
    }

    /// SHARED_RECORD: with `value` it writes over `version`, else it reads.
    func answer(_ request: MessagePackValue) throws(WireError) -> MessagePackValue {
        guard let name = request["name"]?.stringValue, ClusterMember.isName(name) else {
            throw Self.badField("name", "must be a cluster name: up to 64 letters, digits and _ . -")
        }
        switch request["value"] ?? .null {
        case .null: return try read(name)
        case .binary(let bytes):
            guard bytes.count <= WitnessRecords.valueByteCountMax else {
                throw WireError(.tooLarge, "A record must not exceed \(WitnessRecords.valueByteCountMax) bytes")
            }
            guard let version = request["version"]?.unsignedValue else {
                throw Self.badField("version", "must be the version of the value when it was read, 0 if there was none")
            }
            return try write(bytes, over: version, name)
        default: throw Self.badField("value", "must be a bin, or absent to read")
        }
    }

    private func read(_ name: String) throws(WireError) -> MessagePackValue {
        let present = try kept { () throws(StorageError) in try records.read(name) }
        return .map([.init("version", .uint(present?.version ?? 0)), .init("value", present.map { .binary($0.bytes) } ?? .null)])
    }

    private func write(_ bytes: [UInt8], over version: UInt64, _ name: String) throws(WireError) -> MessagePackValue {
        let next = try kept { () throws(StorageError) in try records.write(bytes, over: version, name) }
        return .map([.init("written", .bool(next != nil)), .init("version", next.map { .uint($0) } ?? .null)])
    }

    private func kept<Value>(_ body: () throws(StorageError) -> Value) throws(WireError) -> Value {
        do throws(StorageError) {
            return try body()
        } catch {
            logger.error("a record cannot be used", metadata: ["error": "\(error)"])
            if case .corruption(let damage) = error { throw WireError(.corruption, "\(damage)") }
            throw WireError(.storageFailed, "\(error)")
        }
    }

    private static func badField(_ name: String, _ meaning: String) -> WireError {
        WireError(.badRequest, "'\(name)' \(meaning)", details: [.init("field", .string(name))])
    }
}
