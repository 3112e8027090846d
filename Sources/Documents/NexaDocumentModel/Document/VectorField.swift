import CSupport
import NexaWire

/// Whether a value is a vector: judged when it is written, and when it is searched.
package enum VectorField {
    /// The longest vector.
    package static var dimensionsMax: Int { 65_535 }

    package enum Verdict: Equatable {
        /// A value of another kind: text, nil, a map, an empty array or binary value.
        case notAVector
        /// An array with an element that is neither an integer nor a float, or a binary value whose
        /// length is not a multiple of 4.
        case malformed
        case vector(dimensions: Int)
        /// Numbers, but one of them is infinite, not a number or beyond float32.
        case notFinite
        case tooLong(dimensions: Int)
    }

    /// Judges a MessagePack value, and leaves its numbers in `floats` if it is a vector.
    package static func judge(_ value: UnsafeRawBufferPointer, _ floats: VectorBuffer) -> Verdict {
        let claimed = nexa_vector_dimensions(value.baseAddress, value.count)
        guard claimed > 0 else { return isAttempt(value) ? .malformed : .notAVector }
        guard claimed <= VectorField.dimensionsMax else { return .tooLong(dimensions: claimed) }
        switch floats.gather(value, dimensions: claimed) {
        case NEXA_VECTOR_OK: return .vector(dimensions: claimed)
        case NEXA_VECTOR_NOT_FINITE: return .notFinite
        default: return .malformed
        }
    }

    /// Whether a value has the outer form of a vector: an array or a binary value that is not empty.
    package static func isAttempt(_ value: UnsafeRawBufferPointer) -> Bool {
        var reader = MessagePackReader(value)
        switch reader.nextKind {
        case .array: return ((try? reader.readArrayHeader()) ?? 0) > 0
        case .binary: return (try? reader.readBinBytes())?.isEmpty == false
        default: return false
        }
    }

    package static func mismatch(expected: Int, actual: Int) -> DocumentError {
        DocumentError(
            .badRequest, "Vector dimension mismatch: collection expects \(expected) dimensions, got \(actual)",
            details: [.init("path", "vector")])
    }

    package static func notFinite() -> DocumentError {
        DocumentError(.badRequest, "A vector must contain only finite float32 numbers", details: [.init("path", "vector")])
    }

    package static func tooLong(_ dimensions: Int) -> DocumentError {
        DocumentError(
            .badRequest, "A vector has at most \(VectorField.dimensionsMax) dimensions, not \(dimensions)",
            details: [.init("path", "vector")])
    }
}

/// Room for one vector as float32, grown to the largest seen (at most 256 KiB) and reused. Confined to one thread.
package final class VectorBuffer {
    package private(set) var floats: UnsafeMutablePointer<Float>
    private var capacity: Int

    package init(capacity: Int = 64) {
        self.capacity = capacity
        floats = .allocate(capacity: capacity)
    }

    deinit { floats.deallocate() }

    /// Reads `dimensions` numbers from a MessagePack value; the status says whether it has exactly those.
    @inline(__always)
    package func gather(_ value: UnsafeRawBufferPointer, dimensions: Int) -> nexa_vector_status {
        if dimensions > capacity { grow(to: dimensions) }
        var count = 0
        let status = nexa_vector_gather(value.baseAddress, value.count, floats, dimensions, &count)
        return status == NEXA_VECTOR_OK && count != dimensions ? NEXA_VECTOR_NOT_A_VECTOR : status
    }

    private func grow(to count: Int) {
        floats.deallocate()
        floats = .allocate(capacity: count)
        capacity = count
    }
}
