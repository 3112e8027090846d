import CSupport

/// k-means clustering of rows of a `TrainingSample`, by Lloyd's algorithm with int8 distances.
struct KMeans: ~Copyable {
    let dimensions: Int
    let centreCount: Int
    /// The centroids, row-major.
    private(set) var centres: ContiguousArray<Float>
    /// The centroid assigned to each member.
    private(set) var assignment: ContiguousArray<Int32>

    private let sample: TrainingSample
    private let members: ArraySlice<Int32>
    private var quantised: ContiguousArray<Int8>
    private var squares: ContiguousArray<Int32>
    private var random: TrainingRandom

    /// Initialises the centroids with random members (Forgy's method). `members` are rows of the
    /// sample, at least `centreCount`.
    init(_ sample: TrainingSample, _ members: ArraySlice<Int32>, centreCount: Int, _ random: TrainingRandom) {
        self.sample = sample
        self.members = members
        self.centreCount = centreCount
        self.random = random
        dimensions = sample.dimensions
        centres = .init(repeating: 0, count: centreCount * dimensions)
        quantised = .init(repeating: 0, count: centreCount * dimensions)
        squares = .init(repeating: 0, count: centreCount)
        assignment = .init(repeating: 0, count: members.count)
        for centre in 0..<centreCount {
            // Stratified, so that no member is chosen twice.
            let (first, last) = (centre * members.count / centreCount, (centre + 1) * members.count / centreCount)
            setCentre(centre, to: members.startIndex + first + Int(self.random.next(below: UInt64(last - first))))
        }
    }

    /// Replaces the initial centroids.
    mutating func take(_ centres: ContiguousArray<Float>) { self.centres = centres }

    private mutating func setCentre(_ centre: Int, to member: Int) {
        let row = sample.rows + Int(members[member]) * dimensions
        let scale = sample.scales[Int(members[member])]
        for place in 0..<dimensions { centres[centre * dimensions + place] = Float(row[place]) * scale }
    }

    /// Runs Lloyd iterations. The centroids are invalid once `isStopped`.
    mutating func refine(roundCount: Int, unless isStopped: () -> Bool) {
        for _ in 0..<roundCount {
            let counts: ContiguousArray<Int> = assign(unless: isStopped)
            if isStopped() { return }
            move(counts)
        }
    }

    /// The assignment step. Returns the number of members of each centroid. The assignment and the
    /// counts are incomplete once `isStopped`.
    mutating func assign(unless isStopped: () -> Bool) -> ContiguousArray<Int> {
        var largest: Float = 0
        for value in centres { largest = max(largest, abs(value)) }
        let scale = largest / 127
        var counts = ContiguousArray(repeating: 0, count: centreCount)
        guard scale > 0 else {
            counts[0] = members.count
            for place in assignment.indices { assignment[place] = 0 }
            return counts
        }
        let (dimensions, centreCount, sample, members) = (dimensions, centreCount, sample, members)
        let (rows, scales): (UnsafeMutablePointer<Int8>, UnsafeMutablePointer<Float>) = (sample.rows, sample.scales)
        centres.withUnsafeBufferPointer { centres in
            quantised.withUnsafeMutableBufferPointer { quantised in
                squares.withUnsafeMutableBufferPointer { squares in
                    for centre in 0..<centreCount {
                        let row = quantised.baseAddress! + centre * dimensions
                        nexa_codes_quantise_by(centres.baseAddress! + centre * dimensions, dimensions, scale, row)
                        nexa_codes_dots(row, row, 1, dimensions, squares.baseAddress! + centre)
                    }
                }
            }
        }
        quantised.withUnsafeBufferPointer { quantised in
            squares.withUnsafeBufferPointer { squares in
                assignment.withUnsafeMutableBufferPointer { assignment in
                    withUnsafeTemporaryAllocation(of: Int32.self, capacity: centreCount) { dots in
                        withUnsafeTemporaryAllocation(of: Float.self, capacity: centreCount) { orders in
                            for place in 0..<members.count {
                                if place & 255 == 0, isStopped() { return }
                                let member = Int(members[members.startIndex + place])
                                nexa_codes_dots(
                                    rows + member * dimensions, quantised.baseAddress!, centreCount, dimensions,
                                    dots.baseAddress!)
                                nexa_codes_order(
                                    dots.baseAddress!, squares.baseAddress!, centreCount, scales[member], scale,
                                    orders.baseAddress!)
                                var nearest = 0
                                for centre in 1..<max(1, centreCount) where orders[centre] < orders[nearest] { nearest = centre }
                                assignment[place] = Int32(nearest)
                                counts[nearest] += 1
                            }
                        }
                    }
                }
            }
        }
        return counts
    }

    /// The update step: moves each centroid to the mean of its members. An empty centroid is
    /// reseeded with a member of the largest.
    mutating func move(_ counts: ContiguousArray<Int>) {
        for place in centres.indices { centres[place] = 0 }
        let (dimensions, sample, members) = (dimensions, sample, members)
        centres.withUnsafeMutableBufferPointer { centres in
            for place in 0..<members.count {
                let member = Int(members[members.startIndex + place])
                let row = sample.rows + member * dimensions
                let scale = sample.scales[member]
                let centre = centres.baseAddress! + Int(assignment[place]) * dimensions
                for number in 0..<dimensions { centre[number] += Float(row[number]) * scale }
            }
            for (centre, count) in counts.enumerated() where count > 1 {
                let share = 1 / Float(count)
                for number in centre * dimensions..<(centre + 1) * dimensions { centres[number] *= share }
            }
        }
        var counts = counts
        for centre in 0..<centreCount where counts[centre] == 0 {
            let largest = counts.indices.max { counts[$0] < counts[$1] }!
            guard counts[largest] > 1 else { return }
            var skipped = Int(random.next(below: UInt64(counts[largest])))
            // Reseeded centroids' counts no longer match `assignment`, so the member may not exist.
            guard
                let place = assignment.indices.first(where: { place in
                    if assignment[place] != Int32(largest) { return false }
                    skipped -= 1
                    return skipped < 0
                })
            else { return }
            setCentre(centre, to: members.startIndex + place)
            counts[centre] = counts[largest] / 2
            counts[largest] -= counts[centre]
        }
    }
}
