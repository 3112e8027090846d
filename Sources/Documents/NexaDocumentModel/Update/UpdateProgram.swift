import CSupport
import NexaWire

/// An update made of operators, compiled: a tree of the paths that it changes, with what happens at the end of each.
///
///     {"$inc": {"a.n": 1}, "$set": {"a.m": 2, "b": 3}}        root ─┬─ a ─┬─ n  $inc 1
///                                                                  │     └─ m  $set 2
///                                                                  └─ b  $set 3
///
/// No path is the same as another one or leads through it, so the order of the operators never matters. Names and operands are
/// borrowed from the request. Reused from update to update by one worker; confined to its thread.
struct UpdateProgram {
    struct Node {
        /// One segment of a path.
        let name: UnsafeRawBufferPointer
        let step: Step
        let parent: Int
        /// The children are a list in the order of the request.
        var firstChild: Int32 = -1
        var lastChild: Int32 = -1
        var nextSibling: Int32 = -1
        var childCount: Int32 = 0
        /// What happens here; nil on the way to longer paths.
        var operation: UpdateOperator?
        var operand = UnsafeRawBufferPointer.none
        /// The whole path, for errors.
        var path = UnsafeRawBufferPointer.none
        /// Place of the operand in `additions` or `conditions`.
        var detail = 0
        /// The last map in which the field was found: see `visits`.
        var visit: UInt64 = 0
    }

    /// What a segment means in an array.
    enum Step: Equatable {
        /// No element: a name.
        case name
        case index(UInt32)
        /// `$[]`
        case everyElement
        /// `$[name]`: the elements that match a filter, by its place in `elementFilters`.
        case matchingElements(Int)
        /// `$`: the first element that meets what the request's filter asks of the array, by its place in `positions`.
        case firstMatch(Int)
    }

    let budget: WriteBudget
    /// The size of the update that was compiled.
    var sourceByteCount: Int = 0
    /// The memory of compiled operands.
    var operandByteCount: Int = 0
    /// The size up to which `output` is reserved.
    var outputByteCountMax: Int = 0

    /// The root comes first.
    var nodes: ContiguousArray<Node> = []
    /// Open addressing over `nodes` by parent and name: index, 0 is empty. Only for programs of more than `linearCountMax` nodes.
    private var slots: ContiguousArray<Int32> = []
    /// Random per list, so that clients cannot choose names that collide.
    private var seed: UInt64 = 0
    private static let linearCountMax = 8

    /// The nodes of each `$rename`.
    var renames: ContiguousArray<(from: Int, to: Int)> = []
    /// Operands of `$push` and `$addToSet`.
    var additions: [ArrayAddition] = []
    /// Operands of `$pull` and `$pullAll`.
    var conditions: [ElementCondition] = []
    /// What the elements of `$[name]` have to match.
    var elementFilters: [ElementFilter] = []
    /// The conditions on the element that `$` stands for.
    var positions: [PositionalCondition] = []
    /// `$setOnInsert` names another `_id` than the document's, which is an error only if the document is new.
    var insertsOtherID = false
    /// The filter that found the document, while the program is compiled; no bytes: the document was named by its key.
    var requestFilter = UnsafeRawBufferPointer.none
    /// Of the operators that compare values.
    var collation: Collation = .binary
    var isVerbatim = false
    /// The times that the update sets, and those that it sets only in a new document.
    var times = SuppliedTimes()
    var insertedTimes = SuppliedTimes()

    // MARK: While it is applied

    /// The fields of the new document, or of the value that is being made.
    let output = OutputBytes(capacity: 1024)
    /// The number of maps that were visited. A node whose field was found is marked with it, so old marks need not be removed.
    var visits: UInt64 = 0
    /// Paths that were looked for in maps and elements so far: see `stepCountMax`.
    var steps = 0
    /// The bytes that regular expressions have searched, times the number of their instructions: see `patternWorkMax`.
    var patternWork = 0
    /// Pairs of nodes that may both change one element, and are known to change different fields of it.
    var distinctPairs: Set<UInt64> = []
    var microseconds: Int64 = 0
    /// The document is new.
    var isInsert = false
    /// The `_rev` that a response has shown for the document; nil for a new one.
    var revision: UInt64?
    var flags: DocumentFlags = []
    /// Top-level fields that were removed.
    var removedNames: ContiguousArray<UnsafeRawBufferPointer> = []
    /// Arrays that only lost elements at their end, in top-level fields that changed in no other way.
    var truncatedArrays: ContiguousArray<ChangeNote.TruncatedArray> = []
    /// Values that an operator changed so far.
    var changedValueCount = 0

    init(budget: WriteBudget) { self.budget = budget }

    /// Call before a node, or an operand of `byteCount`, is added.
    @inline(__always)
    mutating func reserveProgram(adding byteCount: Int = 0) throws(DocumentError) {
        operandByteCount += byteCount
        // The nodes exist twice while their list doubles.
        try budget.reserve(.program, (nodes.count + 1) * (2 * MemoryLayout<Node>.stride + 16) + operandByteCount)
        try budget.spend()
    }

    /// Call before `output` grows by `byteCount`.
    @inline(__always)
    mutating func reserveOutput(adding byteCount: Int) throws(DocumentError) {
        let needed: Int = output.byteCount + byteCount
        guard needed > outputByteCountMax else { return }
        // Beyond its expected size the output exists twice while it doubles.
        try budget.reserve(.document, 2 * needed)
        outputByteCountMax = needed
    }

    /// Frees the memory of a large program or document.
    mutating func trim() {
        removeAll()
        output.removeAll(keepingCapacity: output.capacityByteCount <= 1 << 20)
        removedNames = []
        truncatedArrays = []
    }

    mutating func removeAll() {
        operandByteCount = 0
        nodes.removeAll(keepingCapacity: nodes.capacity <= 4096)
        nodes.append(Node(name: .none, step: .name, parent: 0))
        slots.removeAll(keepingCapacity: slots.capacity <= 4096)
        renames.removeAll()
        additions.removeAll()
        conditions.removeAll()
        elementFilters.removeAll()
        positions.removeAll()
        insertsOtherID = false
        if !distinctPairs.isEmpty { distinctPairs = [] }
    }

    // MARK: The tree

    @inline(__always)
    func child(of parent: Int, named name: UnsafeRawBufferPointer) -> Int? {
        if slots.isEmpty {
            var child = nodes[parent].firstChild
            while child >= 0 {
                if areEqual(nodes[Int(child)].name, name) { return Int(child) }
                child = nodes[Int(child)].nextSibling
            }
            return nil
        }
        if nodes[parent].childCount == 0 { return nil }
        let slot = slot(parent, name)
        return slots[slot] == 0 ? nil : Int(slots[slot])
    }

    /// The child with this name, which is created if it is missing.
    mutating func addChild(to parent: Int, _ name: UnsafeRawBufferPointer, _ step: Step) -> Int {
        if let known = child(of: parent, named: name) { return known }
        let index = nodes.count
        nodes.append(Node(name: name, step: step, parent: parent))
        if nodes[parent].lastChild >= 0 {
            nodes[Int(nodes[parent].lastChild)].nextSibling = Int32(index)
        } else {
            nodes[parent].firstChild = Int32(index)
        }
        nodes[parent].lastChild = Int32(index)
        nodes[parent].childCount += 1
        if index >= Self.linearCountMax { fillSlots(from: index) }
        return index
    }

    func children(of parent: Int) -> [Int] {
        var children: [Int] = []
        var child = nodes[parent].firstChild
        while child >= 0 {
            children.append(Int(child))
            child = nodes[Int(child)].nextSibling
        }
        return children
    }

    private mutating func fillSlots(from first: Int) {
        var first = first
        if slots.count < nodes.count * 2 {
            if slots.isEmpty { seed = UInt64.random(in: .min ... .max) }
            let capacity = max(64, slots.count * 2)
            slots.removeAll(keepingCapacity: true)
            slots.append(contentsOf: repeatElement(0, count: capacity))
            first = 1
        }
        for index in first..<nodes.count { slots[slot(nodes[index].parent, nodes[index].name)] = Int32(index) }
    }

    /// Where the node is listed, or would be.
    private func slot(_ parent: Int, _ name: UnsafeRawBufferPointer) -> Int {
        let hash = nexa_xxh3(name.baseAddress, name.count, seed &+ UInt64(parent))
        var slot = Int(truncatingIfNeeded: hash) & (slots.count - 1)
        while slots[slot] != 0 {
            let node = nodes[Int(slots[slot])]
            if node.parent == parent && areEqual(node.name, name) { return slot }
            slot = (slot + 1) & (slots.count - 1)
        }
        return slot
    }
}
