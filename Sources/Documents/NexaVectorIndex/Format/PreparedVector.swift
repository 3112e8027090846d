import CSupport
import NexaDocuments

/// A vector rotated and quantised for a `CentroidTable`, with scratch memory. Reusable for any
/// vector and table. Confined to one thread.
package final class PreparedVector {
    /// The rotated vector: `codeDimensions` floats, 64-aligned.
    package private(set) var rotated: UnsafeMutablePointer<Float>
    /// `rotated` quantised to int8, in units of `scale`.
    package private(set) var quantised: UnsafeMutablePointer<Int8>
    package var scale: Float = 0
    /// The factor by which the vector was scaled: 1 except in `dot` searches.
    package var factor = 1.0
    /// Scratch space for as many comparisons as the table makes at once.
    private(set) var dots: UnsafeMutablePointer<Int32>
    private(set) var orders: UnsafeMutablePointer<Float>
    private var dimensions = 0
    private var rowCount = 0

    package init() {
        (rotated, quantised) = Self.allocate(64)
        (dots, orders) = (.allocate(capacity: 1), .allocate(capacity: 1))
    }

    deinit {
        rotated.deallocate()
        quantised.deallocate()
        dots.deallocate()
        orders.deallocate()
    }

    func reserve(dimensions: Int, rowCount: Int) {
        if dimensions > self.dimensions {
            rotated.deallocate()
            quantised.deallocate()
            (rotated, quantised) = Self.allocate(dimensions)
            self.dimensions = dimensions
        }
        if rowCount > self.rowCount {
            dots.deallocate()
            orders.deallocate()
            (dots, orders) = (.allocate(capacity: rowCount), .allocate(capacity: rowCount))
            self.rowCount = rowCount
        }
    }

    private static func allocate(_ dimensions: Int) -> (UnsafeMutablePointer<Float>, UnsafeMutablePointer<Int8>) {
        let floats = UnsafeMutableRawPointer.allocate(byteCount: dimensions * 4, alignment: 64)
        let bytes = UnsafeMutableRawPointer.allocate(byteCount: dimensions, alignment: 64)
        return (
            floats.bindMemory(to: Float.self, capacity: dimensions), bytes.bindMemory(to: Int8.self, capacity: dimensions)
        )
    }
}
