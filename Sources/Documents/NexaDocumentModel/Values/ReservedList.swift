import NexaWire

/// An array whose capacity is reserved from the work memory before it is allocated.
package struct ReservedList<Element>: ~Copyable {
    /// Elements may be changed and removed here, but are added only by `append`.
    package var elements: ContiguousArray<Element> = []
    private var memory: MemoryReservation

    package init(_ context: WorkContext, for subject: StaticString) { memory = MemoryReservation(context, for: subject) }

    package var count: Int { elements.count }

    @inline(__always)
    package mutating func append(_ element: Element) throws(DocumentError) {
        if elements.count == elements.capacity { try grow() }
        elements.append(element)
    }

    private mutating func grow() throws(DocumentError) {
        let capacity = max(16, 2 * elements.capacity)
        // Covers the old storage at first, and then the scratch memory of a sort.
        try memory.grow(to: capacity * 3 / 2 * MemoryLayout<Element>.stride)
        elements.reserveCapacity(capacity)
    }

    /// Frees the memory if it is large.
    @inline(__always)
    package mutating func removeAll() {
        let isLarge = memory.byteCount > RowBuffer.largeByteCount
        elements.removeAll(keepingCapacity: !isLarge)
        if isLarge { memory.shrink() }
    }
}

extension ContiguousArray {
    /// The standard library's stable sort, with a comparison that may end the request. It allocates half the array's size.
    @inline(__always)
    package mutating func sortStably(by isBefore: (Element, Element) throws(DocumentError) -> Bool) throws(DocumentError) {
        do { try sort(by: isBefore) } catch { throw error as! DocumentError }
    }
}
