// `$geoWithin`, `$geoIntersects`, `$near` and `$nearSphere`.
//
// Like `$expr`, they are evaluated outside the C program and can fail. `$near` is an ordinary
// condition on the distance here; the order of its matches is the business of the scan.

import CSupport
import NexaGeometry
import NexaWire

/// What the geospatial conditions of one filter may still use.
struct GeoBudget {
    static let vertexCountMax: Int = 50_000
    /// An operand of this size takes about 100 µs to validate.
    static let inlineByteCountMax: Int = 2 << 10

    var vertexCount: Int = 0
    var byteCount: Int = 0
    /// Nodes that the validation of polygons may visit: several times what the largest smooth ring needs.
    var validationWork: Int = 30_000_000
}

extension FilterCompiler {
    private typealias Bytes = UnsafeRawBufferPointer

    /// An operator and its path, for error messages.
    private typealias Place = (name: Bytes, path: FilterPath)

    /// `$geoWithin`, or `$geoIntersects`, which is the same for a stored point.
    mutating func compileRegion(
        _ name: UnsafeRawBufferPointer, _ path: FilterPath, _ operand: UnsafeRawBufferPointer, intersects: Bool
    ) throws(DocumentError) {
        let place: Place = (name, path)
        try admit(place, operand)
        let shapes: String = intersects ? "'$geometry'" : "one of '$geometry', '$centerSphere', '$box', '$center' and '$polygon'"
        guard var walk = FieldWalk(operand), walk.fieldCount == 1, walk.next() else {
            throw refuse(place, "needs an object with \(shapes)")
        }
        let parts: [Bytes] = Members(array: walk.value).map { Array($0.prefix(GeoBudget.vertexCountMax + 1)) } ?? []
        let region: Region
        switch (text(walk.name), intersects) {
        case ("$geometry", _): region = try geometry(walk.value, place, takesPoint: intersects)
        case ("$centerSphere", false):
            guard parts.count == 2 else { throw refuse(place, "needs [[longitude, latitude], radians] as '$centerSphere'") }
            region = .cap(Cap(centre: try onEarth(parts[0], place), radius: try distance(parts[1], "the radius", place)))
        case ("$center", false):
            guard parts.count == 2 else { throw refuse(place, "needs [[x, y], radius] as '$center'") }
            region = .disk(centre: try pair(parts[0], place), radius: try distance(parts[1], "the radius", place))
        case ("$box", false):
            guard parts.count == 2 else { throw refuse(place, "needs two opposite corners as '$box'") }
            region = .box(Box(try pair(parts[0], place), try pair(parts[1], place)))
        case ("$polygon", false):
            guard parts.count >= 3 else { throw refuse(place, "needs at least 3 points as '$polygon'") }
            try count(vertices: parts.count)
            region = .planarPolygon(PlanarPolygon(try parts.map { part throws(DocumentError) in try pair(part, place) }))
        case (let shape, _): throw refuse(place, "needs \(shapes), not '\(shape)'")
        }
        append(GeoCondition(path: path.segments.isEmpty ? nil : FieldPath(path.name), region: region, distanceMin: nil))
    }

    /// `operators`: `$near` or `$nearSphere`, and the distances that stand beside it.
    mutating func compileNear(
        _ operators: [(name: UnsafeRawBufferPointer, operand: UnsafeRawBufferPointer)], _ path: FilterPath, isRequired: Bool
    ) throws(DocumentError) {
        let nears: [(name: Bytes, operand: Bytes)] = operators.filter { FilterOperator($0.name) == .near }
        guard let (name, operand) = nears.first else {
            throw refuse(operators[0].name, at: path, "needs '$near' or '$nearSphere'")
        }
        let place: Place = (name, path)
        try admit(place, operand)
        guard subject.geo == .all else { throw refuse(place, "is not allowed in a pipeline: begin it with $geoNear") }
        guard isRequired, let field = FieldPath(path.name) else {
            throw refuse(place, "cannot be used inside '$or', '$nor', '$not' or '$elemMatch'")
        }
        guard nears.count == 1, program.near == nil else { throw refuse(place, "may occur only once in a filter") }
        var options: [(name: Bytes, operand: Bytes)] = operators.filter { FilterOperator($0.name) != .near }
        var point: Bytes = operand
        if Self.beginsWithOperator(operand), var walk = FieldWalk(operand) {
            point = .none
            while walk.next() {
                if walk.isNamed("$geometry") { point = walk.value } else { options.append((walk.name, walk.value)) }
            }
            guard findValue("coordinates", in: point) != nil else { throw refuse(place, "needs a GeoJSON Point as '$geometry'") }
        }
        let (centre, scale): (Position, Double)
        if let coordinates: Bytes = findValue("coordinates", in: point) {
            guard try geoJSONType(point, place) ?? "Point" == "Point" else { throw refuse(place, "needs a GeoJSON Point") }
            (centre, scale) = (try onEarth(coordinates, place), Position.earthRadius)
        } else {
            guard Members(point)?.remaining == 2, Position(pair: point) != nil else {
                throw refuse(place, "needs {\"$geometry\": {\"type\": \"Point\", \"coordinates\": [longitude, latitude]}}")
            }
            guard name.elementsEqual("$nearSphere".utf8) else {
                throw refuse(
                    place, "of a legacy pair measures in the plane, which is not supported: use '$geometry' or '$nearSphere'")
            }
            (centre, scale) = (try onEarth(point, place), 1)
        }
        var (least, greatest): (Double, Double) = (0, .infinity)
        for (option, value) in options {
            switch text(option) {
            case "$minDistance": least = max(least, try distance(value, "'$minDistance'", place) / scale)
            case "$maxDistance": greatest = min(greatest, try distance(value, "'$maxDistance'", place) / scale)
            case let other: throw refuse(place, "has no option '\(other)'")
            }
        }
        let cap = Cap(centre: centre, radius: greatest)
        program.near = NearCondition(path: field, cap: cap, distanceMin: least, scale: scale)
        append(GeoCondition(path: field, region: .cap(cap), distanceMin: least))
    }

    private mutating func admit(_ place: Place, _ operand: Bytes) throws(DocumentError) {
        guard subject.geo != .nothing else {
            throw refuse(place, "is allowed only in the filter of a query or of a write, and in $match")
        }
        geoBudget.byteCount += operand.count + 256
        if geoBudget.byteCount > GeoBudget.inlineByteCountMax, !limits.mayBlock { throw .mustOffload }
    }

    private mutating func append(_ condition: GeoCondition) {
        let conditions: ExpressionCondition = program.expressions ?? ExpressionCondition()
        program.expressions = conditions
        let node: Int = begin(NEXA_FILTER_EXPRESSION)
        program.nodes[node].operand = conditions.add(condition, vertexCount: geoBudget.vertexCount)
        end(node)
    }

    // MARK: Operands

    private mutating func geometry(_ value: Bytes, _ place: Place, takesPoint: Bool) throws(DocumentError) -> Region {
        let types: String = takesPoint ? "Point, Polygon or MultiPolygon" : "Polygon or MultiPolygon"
        guard let type: String = try geoJSONType(value, place), let coordinates: Bytes = findValue("coordinates", in: value)
        else {
            throw refuse(place, "needs a GeoJSON \(types) with 'type' and 'coordinates' as '$geometry'")
        }
        switch type {
        case "Point" where takesPoint: return .cap(Cap(centre: try onEarth(coordinates, place), radius: 0))
        case "Polygon": return .polygons([try polygon(coordinates, "polygon", place)])
        case "MultiPolygon":
            var polygons: [SphericalPolygon] = []
            for part: Bytes in try array(coordinates, of: "polygons", place) {
                polygons.append(try polygon(part, "polygon \(polygons.count)", place))
            }
            guard !polygons.isEmpty else { throw refuse(place, "has a MultiPolygon without a polygon") }
            return .polygons(polygons)
        default: throw refuse(place, "supports a GeoJSON \(types) as '$geometry', not '\(type)'")
        }
    }

    /// Refuses every coordinate reference system but the default.
    private func geoJSONType(_ value: Bytes, _ place: Place) throws(DocumentError) -> String? {
        if let system: Bytes = findValue("crs", in: value) {
            let name: String? = findValue("properties", in: system).flatMap { findValue("name", in: $0) }?.textBytes.map(text)
            guard name == "EPSG:4326" || name == "urn:ogc:def:crs:OGC:1.3:CRS84" else {
                throw refuse(place, "does not support the 'crs'\(name.map { " '\($0)'" } ?? ""), only EPSG:4326")
            }
        }
        return findValue("type", in: value).map { $0.textBytes.map(text) ?? "" }
    }

    private mutating func polygon(_ value: Bytes, _ label: String, _ place: Place) throws(DocumentError) -> SphericalPolygon {
        var rings: [[Position]] = []
        for ring: Bytes in try array(value, of: "rings", place) {
            let positions: Members = try array(ring, of: "positions", place)
            try count(vertices: max(1, positions.remaining))
            rings.append(try positions.map { position throws(DocumentError) in try onEarth(position, place) })
        }
        do throws(PolygonDefect) { return try SphericalPolygon(rings: rings, budget: &geoBudget.validationWork) } catch {
            throw refuse(place, "has an invalid \(label): \(error.reason)")
        }
    }

    private mutating func count(vertices: Int) throws(DocumentError) {
        geoBudget.vertexCount += vertices
        if geoBudget.vertexCount > GeoBudget.vertexCountMax {
            throw tooComplex("has more than \(GeoBudget.vertexCountMax) positions in its polygons")
        }
    }

    private func array(_ value: Bytes, of what: String, _ place: Place) throws(DocumentError) -> Members {
        guard let members = Members(array: value) else { throw refuse(place, "needs an array of \(what) in 'coordinates'") }
        return members
    }

    private func pair(_ value: Bytes, _ place: Place) throws(DocumentError) -> Position {
        guard let position = Position(pair: value) else {
            throw refuse(place, "needs a pair of finite numbers for each position")
        }
        return position
    }

    private func onEarth(_ value: Bytes, _ place: Place) throws(DocumentError) -> Position {
        let position: Position = try pair(value, place)
        guard position.isOnEarth else { throw refuse(place, "has \(position.outOfRange)") }
        return position
    }

    private func distance(_ value: Bytes, _ what: String, _ place: Place) throws(DocumentError) -> Double {
        guard let number: Double = UpdateNumber(value)?.asDouble, number >= 0, number.isFinite else {
            throw refuse(place, "needs a finite number that is not negative as \(what)")
        }
        return number
    }

    private func refuse(_ place: Place, _ why: String) -> DocumentError { refuse(place.name, at: place.path, why) }
}

extension Position {
    /// For an error message.
    var outOfRange: String { "the position [\(x), \(y)], which is not [longitude -180 to 180, latitude -90 to 90]" }
}
