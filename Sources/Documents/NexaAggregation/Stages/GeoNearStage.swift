import NexaDocumentModel
import NexaDocuments
import NexaWire

/// The part of `$geoNear` that adds fields. Its conditions and its order are those of a
/// `$nearSphere` in the filter with which the documents are read.
final class GeoNearStage: Stage {
    private let near: NearCondition
    private let multiplier: Double
    private let distanceField: FieldPath?
    private let locationField: FieldPath?
    private let number = OutputBytes(capacity: 16)
    private let withDistance: RowBuffer
    private let withLocation: RowBuffer

    init(_ near: NearCondition, multiplier: Double, distanceField: FieldPath?, locationField: FieldPath?, _ work: WorkClock) {
        (self.near, self.multiplier, self.distanceField, self.locationField) = (near, multiplier, distanceField, locationField)
        (withDistance, withLocation) = (RowBuffer(work.context), RowBuffer(work.context))
        super.init(work)
    }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        guard let (distance, location) = near.nearest(in: row) else { return .more }
        var row: ValueBytes = row
        if let distanceField {
            number.removeAll()
            number.writeDouble(distance * near.scale * multiplier)
            withDistance.release()
            try Self.set(distanceField, to: number.bytes, in: row, withDistance)
            row = withDistance.bytes
        }
        if let locationField {
            withLocation.release()
            try Self.set(locationField, to: location, in: row, withLocation)
            row = withLocation.bytes
        }
        return try next.take(row)
    }

    /// Appends `map` with `value` at `path`. Whatever is in the way, an array too, is replaced by an object.
    private static func set(
        _ path: FieldPath, from segment: Int = 0, to value: ValueBytes, in map: ValueBytes, _ buffer: RowBuffer
    ) throws(DocumentError) {
        guard segment < path.segmentCount else { return try buffer.append(value) }
        let name: ArraySlice<UInt8> = path.name(segment)
        var (before, old, after): (ValueBytes, ValueBytes?, ValueBytes) = (.none, nil, .none)
        var walk: FieldWalk? = FieldWalk(map)
        while old == nil, walk?.next() == true, let field: FieldWalk = walk {
            if field.name.elementsEqual(name) {
                old = field.value
                after = ValueBytes(rebasing: map[(field.entry.baseAddress! + field.entry.count - map.baseAddress!)...])
            } else {
                before = ValueBytes(start: before.baseAddress ?? field.entry.baseAddress, count: before.count + field.entry.count)
            }
        }
        try buffer.reserve(before.count + name.count)
        buffer.output.writeMapHeader((walk?.fieldCount ?? 0) + (old == nil ? 1 : 0))
        buffer.output.append(before)
        name.withUnsafeBytes { buffer.output.writeString(bytes: $0) }
        try set(path, from: segment + 1, to: value, in: old ?? .none, buffer)
        try buffer.append(after)
    }
}

extension PipelineCompiler {
    /// The only field that has a `2dsphere` index. Without a collection, any field will do.
    private var defaultGeoKey: FieldPath? {
        guard let indexes else { return Array("_id".utf8).withUnsafeBytes { FieldPath($0) } }
        let paths: [FieldPath] = indexes.flatMap(\.definition.keys).filter(\.isSpherical).map(\.path)
        return paths.allSatisfy { $0 == paths[0] } ? paths.first : nil
    }

    /// The filter of a `$geoNear`, and the stage that follows the scan.
    func geoNear(_ value: ValueBytes) throws(DocumentError) -> (filter: OutputBytes, stage: Stage) {
        let options: StageOptions = try options(
            "$geoNear", value, required: ["near"],
            optional: [
                "distanceField", "key", "query", "minDistance", "maxDistance", "spherical", "distanceMultiplier", "includeLocs",
            ])
        func field(_ name: String) throws(DocumentError) -> FieldPath? {
            guard options[name] != nil else { return nil }
            _ = try path("$geoNear", try options.text(name))
            return try options.path(name)
        }
        func number(_ name: String) throws(DocumentError) -> Double? {
            guard let given: ValueBytes = options[name] else { return nil }
            guard let number: Double = UpdateNumber(given)?.asDouble, number >= 0 else {
                throw options.refuse("needs a number that is not negative as '\(name)'")
            }
            return min(number, .greatestFiniteMagnitude)
        }
        let point: ValueBytes = options["near"] ?? .none
        guard !FilterCompiler.beginsWithOperator(point) else { throw options.refuse("needs a constant point as 'near'") }
        guard findValue("coordinates", in: point) != nil || options["spherical"]?.isTrue == true else {
            throw options.refuse(
                "needs a GeoJSON Point as 'near', or a legacy pair and 'spherical': distances in the plane are not supported")
        }
        guard let key: FieldPath = try field("key") ?? defaultGeoKey else {
            throw options.refuse(
                "needs 'key', the field of the points, unless the collection's 2dsphere indexes name exactly one")
        }
        let query: ValueBytes = options["query"] ?? program.single.emptyMap
        guard query.isMap else { throw options.refuse("needs a filter object as 'query'") }
        _ = try self.filter(query, on: fields.rows)
        var condition: [MessagePackValue.Entry] = []
        for name: String in ["minDistance", "maxDistance"] {
            if let distance: Double = try number(name) { condition.append(.init("$" + name, .double(distance))) }
        }
        try program.charge(2 * value.count + 256)
        let filter = OutputBytes(capacity: value.count + 128)
        filter.writeMapHeader(2)
        filter.writeString("$and")
        filter.writeArrayHeader(1)
        filter.append(query)
        key.text.withUnsafeBytes { filter.writeString(bytes: $0) }
        filter.writeMapHeader(1 + condition.count)
        filter.writeString("$nearSphere")
        filter.append(point)
        for entry: MessagePackValue.Entry in condition {
            entry.key.encode(into: filter)
            entry.value.encode(into: filter)
        }
        guard let near: NearCondition = try self.filter(filter.bytes, on: fields.rows, geo: .all).near else {
            throw options.refuse("needs a path as 'key'")
        }
        let stage = GeoNearStage(
            near, multiplier: try number("distanceMultiplier") ?? 1, distanceField: try field("distanceField"),
            locationField: try field("includeLocs"), work)
        return (filter, stage)
    }
}
