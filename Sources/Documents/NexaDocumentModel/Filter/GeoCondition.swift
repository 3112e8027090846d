import NexaGeometry
import NexaWire

/// `$near` or `$nearSphere`: the nearest point at `path` lies within the distances.
package struct NearCondition: Sendable {
    package let path: FieldPath
    /// Its radius is the greatest distance.
    package let cap: Cap
    /// In radians.
    package let distanceMin: Double
    /// The query's unit of distance per radian: metres, or 1 for a legacy pair.
    package let scale: Double

    /// The document's nearest point, and its distance in radians.
    package func nearest(in document: UnsafeRawBufferPointer) -> (distance: Double, value: UnsafeRawBufferPointer)? {
        var best: (distance: Double, value: UnsafeRawBufferPointer)?
        Location.each(at: path, in: document) { location, value in
            guard case .point(let position) = location, position.isOnEarth else { return false }
            let distance: Double = cap.distance(to: position)
            if distance < best?.distance ?? .infinity { best = (distance, value) }
            return false
        }
        return best
    }
}

/// A geospatial condition of a filter.
package struct GeoCondition: Sendable {
    /// The most edges that one condition visits for one document: about a second.
    private static let workMax: Int = 1 << 27

    /// Nil: the condition is on the element of an `$elemMatch`.
    package let path: FieldPath?
    /// Each match has a point in it.
    package let region: Region
    /// Of `$near`, in radians: the match has no point closer to the centre. Otherwise nil.
    package let distanceMin: Double?

    /// Throws for a stored line or polygon, of which it cannot tell. `work` counts edges and points.
    func holds(in document: UnsafeRawBufferPointer, work: inout Int) throws(DocumentError) -> Bool {
        var (isMatch, own): (Bool, Int) = (false, 0)
        var unsupported: String?
        func visit(_ location: Location, _: UnsafeRawBufferPointer) -> Bool {
            if case .geometry(let type) = location { unsupported = type }
            guard case .point(let position) = location else { return false }
            own += 8
            guard region.contains(position, work: &own) else { return own > Self.workMax }
            isMatch = true
            guard let distanceMin, case .cap(let cap) = region else { return true }
            isMatch = distanceMin == 0 || cap.distance(to: position) >= distanceMin
            return !isMatch || distanceMin == 0
        }
        if let path { Location.each(at: path, in: document, visit) } else { _ = visit(Location(document), document) }
        work += own
        if own > Self.workMax { throw refusal("has too many points for a polygon with so many edges") }
        // A point in the region decides, unless another geometry could be too close.
        if let unsupported, !isMatch || distanceMin ?? 0 > 0 {
            throw refusal("holds a GeoJSON \(unsupported), and only stored points are supported")
        }
        return isMatch
    }

    private func refusal(_ why: String) -> DocumentError {
        let name: String? = path.map { printable(String(decoding: $0.text, as: UTF8.self), characterCountMax: 100) }
        return FilterCompiler.refuse(
            "Bad filter: \(name.map { "the field '\($0)'" } ?? "an element") of a scanned document \(why)", path: name)
    }
}
