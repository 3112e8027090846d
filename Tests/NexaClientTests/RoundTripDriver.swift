import Foundation
import NexaClient
import Testing

/// The Swift driver of Tests/roundtrip, whose native.py describes the steps.
@Suite struct RoundTripDriver {
    private static let uri = ProcessInfo.processInfo.environment["NEXA_ROUND_TRIP"]

    @Test(.enabled(if: uri != nil, "run by Tests/roundtrip"))
    func drive() async throws {
        let client = try NexaClient(try #require(Self.uri))
        defer { client.close() }
        let stored = client.collection("stored")
        for sample in try await client.query("samples") {
            let (name, field) = (sample["_id"]!, sample["field"]!.stringValue!)
            let (key, value) = (try build(sample["key"]!), try build(sample["value"]!))
            let read = try #require(try await stored.get(key))
            var result: Document = ["_id": name, "built": show(value), "read": show(read[field]!)]
            let place: String = field == "id" ? "id" : "value"
            result["write"] = await outcome {
                _ = try await client.create("written", ["_id": key, "name": name, place: value])
                return ""
            }
            for comparison in ["eq", "ne"] {
                result[comparison] = await outcome {
                    String(try await stored.count(["name": name, field: ["$\(comparison)": read[field]!]]))
                }
            }
            result["write back"] = await outcome {
                _ = try await client.collection("rewritten").replaceOne(["_id": read["_id"]!], read, upsert: true)
                return ""
            }
            _ = try await client.create("results", result)
        }
    }

    private func outcome(_ step: () async throws -> String) async -> DocumentValue {
        do { return .string(try await step()) } catch { return .string("\(error)") }
    }

    private func show(_ value: DocumentValue) -> DocumentValue {
        .string("\(Document([("value", value)]).messagePack)")
    }

    private func build(_ description: DocumentValue) throws -> DocumentValue {
        let parts = description.arrayValue!
        func text(_ index: Int) -> String { parts[index].stringValue! }
        func bytes(_ index: Int) -> [UInt8] {
            let digits = Array(text(index))
            return stride(from: 0, to: digits.count, by: 2).map { UInt8(String(digits[$0...$0 + 1]), radix: 16)! }
        }
        switch text(0) {
        case "boolean": return .bool(text(1) == "true")
        case "integer": return Int64(text(1)).map { .int($0) } ?? .uint(UInt64(text(1))!)
        case "double": return .double(Double(bitPattern: UInt64(text(1), radix: 16)!))
        case "float32": return .float(Float(bitPattern: UInt32(text(1), radix: 16)!))
        case "string": return .string(String(decoding: bytes(1), as: UTF8.self))
        case "binary": return .binary(bytes(1))
        case "timestamp":
            let date = Date(timeIntervalSince1970: Double(text(1))! + Double(text(2))! / 1e9)
            return try Document(encoding: ["date": date])["date"]!
        case "decimal": return .decimal(DecimalValue(text(1))!)
        case "uuid": return .uuid(bytes(1).withUnsafeBytes { UUID(uuid: $0.loadUnaligned(as: uuid_t.self)) })
        case "objectId": return .objectID(ObjectID(text(1))!)
        case "regex": return .regex(text(1), options: text(2))
        case "extension": return .ext(Int8(text(1))!, bytes(2))
        case "array": return .array(try parts.dropFirst().map(build))
        case "object":
            let names = stride(from: 1, to: parts.count, by: 2)
            return .document(Document(try names.map { (text($0), try build(parts[$0 + 1])) }))
        default: return .null
        }
    }
}
