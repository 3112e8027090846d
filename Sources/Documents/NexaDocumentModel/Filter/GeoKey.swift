import NexaGeometry
import NexaWire

/// A point as the value of a `2dsphere` field in an index entry:
///
///     [ 0xA0 ][ u64 BE number of its leaf cell ][ f64 BE longitude ][ f64 BE latitude ]
///
/// With the coordinates, a search orders entries by their exact distance without reading documents.
package enum GeoKey {
    /// What `keys` of an index has in place of a direction.
    package static let kind: String = "2dsphere"
    package static let byteCount: Int = 25
    /// Of the tag and the cell.
    package static let cellByteCount: Int = 9
    /// Above every `nexa_order_kind`.
    private static let tag: UInt8 = 0xA0

    package static func write(_ position: Position, to target: UnsafeMutableRawPointer) {
        target.storeBytes(of: tag, as: UInt8.self)
        target.storeBytes(of: Cell(position).leaves.lowerBound.bigEndian, toByteOffset: 1, as: UInt64.self)
        target.storeBytes(of: position.x.bitPattern.bigEndian, toByteOffset: 9, as: UInt64.self)
        target.storeBytes(of: position.y.bitPattern.bigEndian, toByteOffset: 17, as: UInt64.self)
    }

    /// What the keys of this leaf begin with.
    package static func prefix(ofLeaf number: UInt64) -> [UInt8] { withUnsafeBytes(of: number.bigEndian) { [tag] + $0 } }

    package static func leaf(ofPrefix bytes: ArraySlice<UInt8>) -> UInt64 { bytes.dropFirst().reduce(0) { $0 << 8 | UInt64($1) } }

    /// The point of the key that `bytes` begin with; nil if it is damaged.
    package static func position(_ bytes: UnsafeRawBufferPointer) -> Position? {
        guard bytes.count >= byteCount, bytes[0] == tag else { return nil }
        func coordinate(_ offset: Int) -> Double {
            Double(bitPattern: UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self)))
        }
        let position = Position(x: coordinate(9), y: coordinate(17))
        return position.isOnEarth ? position : nil
    }

    /// Passes the points that an index holds for `document`. BAD_REQUEST if the field holds anything else.
    package static func each(
        at path: FieldPath, in document: UnsafeRawBufferPointer, index: String, _ body: (Position) -> Void
    ) throws(DocumentError) {
        var found: String?
        Location.each(at: path, in: document) { location, value in
            switch location {
            case .absent: break
            case .point(let position): if position.isOnEarth { body(position) } else { found = position.outOfRange }
            case .geometry(let type): found = "a GeoJSON \(type), and only points are supported"
            case .invalid:
                let position: Position? = findValue("coordinates", in: value).flatMap(Position.init(pair:))
                found =
                    position.flatMap { $0.isOnEarth ? nil : $0.outOfRange }
                    ?? "a value that is neither a GeoJSON Point nor [longitude, latitude]"
            }
            return found != nil
        }
        guard let found else { return }
        let field = String(decoding: path.text, as: UTF8.self)
        throw DocumentError(
            .badRequest, "The field '\(field)' of the 2dsphere index '\(index)' holds \(found)",
            details: [.init("index", .string(index)), .init("path", .string(field))])
    }
}
