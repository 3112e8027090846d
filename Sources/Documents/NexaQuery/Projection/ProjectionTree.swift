import CSupport
import NexaDocumentModel
import NexaWire

/// The paths of a projection as a trie of field names, for QUERY and for the stages of a pipeline.
/// No path is a prefix of another.
///
/// A lookup is linear up to eight names and hashed beyond, so that applying a projection costs
/// O(fields of the document) however many names it has. It does not allocate.
package struct ProjectionTree: Sendable {
    package enum Action: Sendable, Equatable {
        case keep, drop
        /// The number of the expression or operator that produces the value.
        case compute(Int32)
        /// The field is not a leaf: `children` apply to its value.
        case enter
    }

    package struct Node: Sendable {
        package let name: [UInt8]
        fileprivate let abbreviation: UInt64
        package fileprivate(set) var action = Action.enter
        package fileprivate(set) var children = ProjectionTree()
    }

    private static let linearCountMax = 8

    /// In the order of their insertion.
    package private(set) var nodes: ContiguousArray<Node> = []
    /// Whether some leaf is `compute`.
    package private(set) var isComputing = false
    /// Open addressing over `nodes`: index + 1, or 0 if free. Empty up to `linearCountMax` names.
    private var slots: ContiguousArray<UInt32> = []
    /// Random, so that clients cannot choose names that collide.
    private var seed: UInt64 = 0
    /// A Bloom filter of the names with one probe, which spares most fields the lookup.
    private var bloomFilter: UInt64 = 0

    package init() {}

    // MARK: Building

    /// False if the tree has the path already, or a prefix or an extension of it.
    package mutating func insert(_ segments: Range<Int>, _ action: Action, name: (Int) -> ArraySlice<UInt8>) -> Bool {
        if case .compute = action { isComputing = true }
        let count = nodes.count
        let index = findOrAdd(Array(name(segments.lowerBound)))
        guard segments.count == 1 else {
            return nodes[index].action == .enter && nodes[index].children.insert(segments.dropFirst(), action, name: name)
        }
        if index == count { nodes[index].action = action }
        return index == count
    }

    /// As the other `insert`, with the error of a request's `projection`.
    mutating func insert(_ path: FieldPath, _ action: Action) throws(DocumentError) {
        if insert(0..<path.segmentCount, action, name: path.name) { return }
        throw DocumentError(
            .badRequest, "'projection' names a field twice or a field and a part of it",
            details: [.init("path", .string(String(decoding: path.text, as: UTF8.self)))])
    }

    /// Makes a top-level field a leaf, in place of any paths that begin with it.
    mutating func set(_ name: String, _ action: Action) {
        let index = findOrAdd(Array(name.utf8))
        (nodes[index].action, nodes[index].children) = (action, ProjectionTree())
    }

    private mutating func findOrAdd(_ name: [UInt8]) -> Int {
        if let index = name.withUnsafeBytes({ find($0) }) { return index }
        if nodes.isEmpty { nodes.reserveCapacity(4) }
        nodes.append(Node(name: name, abbreviation: name.withUnsafeBytes(Self.abbreviate)))
        bloomFilter |= name.withUnsafeBytes(Self.bit)
        guard nodes.count > Self.linearCountMax else { return nodes.count - 1 }
        let isFull = 2 * nodes.count > slots.count
        if isFull { (slots, seed) = (.init(repeating: 0, count: max(32, 2 * slots.count)), .random(in: .min ... .max)) }
        for index in (isFull ? 0 : nodes.count - 1)..<nodes.count {
            let slot = nodes[index].name.withUnsafeBytes { self.slot($0) }
            slots[slot] = UInt32(index + 1)
        }
        return nodes.count - 1
    }

    // MARK: Lookup

    /// The index of a name in `nodes`.
    @inline(__always)
    package func find(_ name: UnsafeRawBufferPointer) -> Int? { bloomFilter & Self.bit(name) == 0 ? nil : search(name) }

    @inline(__always)
    private static func bit(_ name: UnsafeRawBufferPointer) -> UInt64 {
        1 &<< UInt64(truncatingIfNeeded: 7 &* name.count &+ Int(name.last ?? 0))
    }

    /// The length and the first seven bytes, which decide for most names.
    @inline(__always)
    private static func abbreviate(_ name: UnsafeRawBufferPointer) -> UInt64 {
        var word = UInt64(min(name.count, 8))
        for index in 0..<min(name.count, 7) { word |= UInt64(name[index]) &<< (8 &* index &+ 8) }
        return word
    }

    private func search(_ name: UnsafeRawBufferPointer) -> Int? {
        if slots.isEmpty {
            let word = Self.abbreviate(name)
            return nodes.indices.first { nodes[$0].abbreviation == word && (name.count < 8 || isNamed($0, name)) }
        }
        let number = Int(slots[slot(name)])
        return number == 0 ? nil : number - 1
    }

    /// The slot that has the name, or else the free one for it.
    @inline(__always)
    private func slot(_ name: UnsafeRawBufferPointer) -> Int {
        var slot = Int(truncatingIfNeeded: nexa_xxh3(name.baseAddress, name.count, seed)) & (slots.count - 1)
        while slots[slot] != 0, !isNamed(Int(slots[slot]) - 1, name) { slot = (slot + 1) & (slots.count - 1) }
        return slot
    }

    @inline(__always)
    private func isNamed(_ index: Int, _ name: UnsafeRawBufferPointer) -> Bool {
        nodes[index].name.withUnsafeBytes { areEqual($0, name) }
    }
}
