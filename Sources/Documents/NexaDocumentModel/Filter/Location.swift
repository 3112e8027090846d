// Points in documents and filters: GeoJSON (RFC 7946) and MongoDB's legacy coordinate pairs.

import CSupport
import NexaGeometry
import NexaWire

/// What one MessagePack value is to a geospatial condition or index.
package enum Location {
    /// A legacy pair may lie outside the range of longitude and latitude.
    case point(Position)
    /// Null, or an empty array or object.
    case absent
    /// A GeoJSON object of this type, which is not `Point`.
    case geometry(String)
    case invalid

    private static let otherTypes: Set<String> = [
        "MultiPoint", "LineString", "MultiLineString", "Polygon", "MultiPolygon", "GeometryCollection",
    ]

    package init(_ value: UnsafeRawBufferPointer) {
        if var walk = FieldWalk(value) {
            var (type, coordinates): (UnsafeRawBufferPointer?, UnsafeRawBufferPointer?) = (nil, nil)
            var isCollection: Bool = false
            while walk.next() {
                if walk.isNamed("type") { type = walk.value.textBytes }
                if walk.isNamed("coordinates") { coordinates = walk.value }
                if walk.isNamed("geometries") { isCollection = true }
            }
            if let type, let coordinates, type.elementsEqual("Point".utf8) {
                self = Position(pair: coordinates).flatMap { $0.isOnEarth ? .point($0) : nil } ?? .invalid
                return
            }
            if let type, coordinates != nil || isCollection, Self.otherTypes.contains(type.text) {
                self = .geometry(type.text)
                return
            }
        }
        if let position = Position(pair: value) {
            self = .point(position)
        } else {
            self = value.isNullOrMissing || Members(value)?.remaining == 0 ? .absent : .invalid
        }
    }
}

extension Position {
    /// From the first two values of an array or object, which must be finite numbers.
    init?(pair: UnsafeRawBufferPointer) {
        guard var members = Members(pair), let x = members.next().flatMap(UpdateNumber.init)?.asDouble, x.isFinite,
            let y = members.next().flatMap(UpdateNumber.init)?.asDouble, y.isFinite
        else { return nil }
        self.init(x: x, y: y)
    }
}

/// The elements of an array or the values of a map.
struct Members: Sequence, IteratorProtocol {
    private var reader: MessagePackReader
    private(set) var remaining: Int
    let isMap: Bool

    init?(_ value: UnsafeRawBufferPointer) {
        reader = MessagePackReader(value)
        isMap = reader.nextKind == .map
        guard isMap || reader.nextKind == .array, let count = try? isMap ? reader.readMapHeader() : reader.readArrayHeader()
        else { return nil }
        remaining = count
    }

    init?(array: UnsafeRawBufferPointer) {
        guard array.kind == .array else { return nil }
        self.init(array)
    }

    mutating func next() -> UnsafeRawBufferPointer? {
        guard remaining > 0, !isMap || (try? reader.skipValue()) != nil else { return nil }
        remaining -= 1
        return try? reader.readRawValue()
    }
}

extension Location {
    package typealias Visit = (Location, UnsafeRawBufferPointer) -> Bool

    /// Passes each location at `path` and its bytes to `visit`, until that returns true. The path is
    /// walked as in other conditions (nexa_path.h), and an array that is not a pair stands for its elements.
    @discardableResult
    package static func each(at path: FieldPath, in document: UnsafeRawBufferPointer, _ visit: Visit) -> Bool {
        walk(document, path, from: 0, visit)
    }

    private static func walk(_ value: UnsafeRawBufferPointer, _ path: FieldPath, from segment: Int, _ visit: Visit) -> Bool {
        guard segment < path.segmentCount else {
            let location = Location(value)
            guard case .invalid = location, let elements = Members(array: value) else { return visit(location, value) }
            for element in elements where visit(Location(element), element) { return true }
            return false
        }
        if var fields = FieldWalk(value) {
            let range: Range<Int> = path.segmentRange(segment)
            while fields.next() {
                guard path.text.withUnsafeBytes({ areEqual(fields.name, .init(rebasing: $0[range])) }) else { continue }
                return walk(fields.value, path, from: segment + 1, visit)
            }
        } else if let elements = Members(array: value) {
            var index: UInt32 = 0
            path.withSegments { index = $0[segment].index }
            for (place, element) in elements.enumerated() {
                // An array in place of the document, in `$elemMatch`, has only its indexes as names.
                if segment > 0, element.kind == .map, walk(element, path, from: segment, visit) { return true }
                if place == index, walk(element, path, from: segment + 1, visit) { return true }
            }
        }
        return false
    }
}
