import CSupport
import NexaSystem

/// Merges children into one internal order. At an equal (key, LSN) the child with the lower index comes first: pass newest first.
///
/// A heap of heads, each with the prefix of its child's key, so that most comparisons are of two integers. The runner-up is
/// remembered: as long as the same child stays in front of it, a step costs the child's own step and one comparison.
/// No reference counting per entry: the heap holds plain pointers, `children` keeps the objects.
///
/// Only the child in front holds a large block; the others load theirs again when they get there.
/// So a merge of many tables of large values needs the memory of one, and reads each at most twice.
package final class MergingIterator: InternalIterator {
    private struct Head {
        var prefix: UInt64
        /// The next bytes of the key. The entries of one index mostly have equal prefixes.
        var suffix: UInt64
        var entry: UnsafeMutablePointer<nexa_entry>
        var child: Int
        var iterator: Unmanaged<InternalIterator>
    }

    private let children: [InternalIterator]
    /// The valid children; `heads[0]` is the one to show.
    private let heads: UnsafeMutablePointer<Head>
    private var headCount = 0
    /// The better of the root's two children in the heap; 0: to be found.
    private var runnerUp = 0
    /// All ones in reverse: inverted prefixes make the same heap a max-heap.
    private var prefixMask: UInt64 = 0
    /// Some child has held a large block.
    private var hasLargeBlocks: Bool = false

    package init(_ children: [InternalIterator]) {
        self.children = children
        heads = .allocate(capacity: max(children.count, 1))
        super.init()
    }

    deinit { heads.deallocate() }

    package override func seekToFirst() throws(StorageError) {
        try seekAll(isReverse: false) { (child) throws(StorageError) in try child.seekToFirst() }
    }

    package override func seek(_ key: UnsafeRawBufferPointer, _ lsn: LSN) throws(StorageError) {
        try seekAll(isReverse: false) { (child) throws(StorageError) in try child.seek(key, lsn) }
    }

    package override func seek(below key: UnsafeRawBufferPointer) throws(StorageError) {
        try seekAll(isReverse: true) { (child) throws(StorageError) in try child.seek(below: key) }
        keepsValueOnPrev = !hasLargeBlocks && children.allSatisfy { !$0.isValid || $0.keepsValueOnPrev }
    }

    private func seekAll(isReverse: Bool, _ seek: (InternalIterator) throws(StorageError) -> Void) throws(StorageError) {
        invalidate()
        prefixMask = isReverse ? .max : 0
        for child in children {
            try seek(child)
            releaseLargeBlock(of: child)
        }
        try rebuild()
    }

    package override func next() throws(StorageError) { try step(isReverse: false) }
    package override func prev() throws(StorageError) { try step(isReverse: true) }

    @inline(__always)
    private func step(isReverse: Bool) throws(StorageError) {
        let index: Int = heads[0].child
        var failure: StorageError?
        let holdsLargeBlock: Bool = heads[0].iterator._withUnsafeGuaranteedRef { child in
            do throws(StorageError) { if isReverse { try child.prev() } else { try child.next() } } catch { failure = error }
            return child.holdsLargeBlock
        }
        if let failure {
            invalidate()
            throw failure
        }
        settle()
        guard hasLargeBlocks || holdsLargeBlock else { return }
        keepsValueOnPrev = false
        let child: InternalIterator = children[index]
        if headCount == 0 || heads[0].entry != child.entry { releaseLargeBlock(of: child) }
        try reloadFront()
    }

    override func skipHidden(to end: UnsafeRawBufferPointer, by tombstone: LSN) throws(StorageError) -> Bool {
        try skipAll { (child) throws(StorageError) in
            compareKeys(child.key, end) < 0 ? try child.skipHidden(to: end, by: tombstone) : false
        }
    }

    override func skipHidden(below start: UnsafeRawBufferPointer, by tombstone: LSN) throws(StorageError) -> Bool {
        try skipAll { (child) throws(StorageError) in
            compareKeys(child.key, start) >= 0 ? try child.skipHidden(below: start, by: tombstone) : false
        }
    }

    private func skipAll(_ skip: (InternalIterator) throws(StorageError) -> Bool) throws(StorageError) -> Bool {
        var moved = false
        for child in children where child.isValid {
            if try skip(child) { moved = true }
            if moved { releaseLargeBlock(of: child) }
        }
        guard moved else { return false }
        for child in children { releaseLargeBlock(of: child) }
        try rebuild()
        return true
    }

    private func releaseLargeBlock(of child: InternalIterator) {
        guard child.holdsLargeBlock else { return }
        (hasLargeBlocks, keepsValueOnPrev) = (true, false)
        child.releaseValue()
    }

    private func reloadFront() throws(StorageError) {
        guard hasLargeBlocks, headCount > 0, children[heads[0].child].isValueReleased else { return }
        do throws(StorageError) { try children[heads[0].child].reloadValue() } catch {
            invalidate()
            throw error
        }
        show()
    }

    // MARK: the heap

    private func invalidate() {
        headCount = 0
        entry.pointee.valid = false
    }

    /// `left` is shown before `right`.
    @inline(__always)
    private func isBefore(_ left: Head, _ right: Head) -> Bool {
        if left.prefix != right.prefix { return left.prefix < right.prefix }
        if left.suffix != right.suffix { return left.suffix < right.suffix }
        return isBeforeByKey(left, right)
    }

    private func isBeforeByKey(_ left: Head, _ right: Head) -> Bool {
        let (a, b) = (left.entry.pointee, right.entry.pointee)
        let order = nexa_internal_compare(a.key, Int(a.key_len), a.lsn, b.key, Int(b.key_len), b.lsn)
        return (order == 0 ? left.child < right.child : order < 0) == (prefixMask == 0)
    }

    /// Keys with equal prefixes are equal in their first seven bytes.
    @inline(__always)
    private func suffix(of entry: UnsafeMutablePointer<nexa_entry>) -> UInt64 {
        let count = Int(entry.pointee.key_len) - 7
        return (count > 0 ? nexa_load_be64_padded(entry.pointee.key + 7, count) : 0) ^ prefixMask
    }

    private func rebuild() throws(StorageError) {
        headCount = 0
        for (index, child) in children.enumerated() where child.isValid {
            let entry = child.entry
            let prefix = nexa_key_prefix(entry.pointee.key, Int(entry.pointee.key_len)) ^ prefixMask
            (heads + headCount).initialize(
                to: Head(prefix: prefix, suffix: suffix(of: entry), entry: entry, child: index, iterator: .passUnretained(child)))
            headCount += 1
        }
        for position in stride(from: headCount / 2 - 1, through: 0, by: -1) { siftDown(position) }
        runnerUp = 0
        show()
        try reloadFront()
    }

    /// The child in front has moved: puts it where it belongs.
    @inline(__always)
    private func settle() {
        let entry = heads[0].entry
        if entry.pointee.valid {
            heads[0].prefix = nexa_key_prefix(entry.pointee.key, Int(entry.pointee.key_len)) ^ prefixMask
            guard headCount > 1 else { return show() }
            heads[0].suffix = suffix(of: entry)
            if runnerUp == 0 { runnerUp = headCount > 2 && isBefore(heads[2], heads[1]) ? 2 : 1 }
            if isBefore(heads[0], heads[runnerUp]) { return show() }
        } else {
            headCount -= 1
            if headCount > 0 { heads[0] = heads[headCount] }
        }
        siftDown(0)
        runnerUp = 0
        show()
    }

    private func siftDown(_ start: Int) {
        let (heads, count, moved) = (heads, headCount, heads[start])
        var position = start
        while case var best = 2 &* position &+ 1, best < count {
            if best &+ 1 < count, isBefore(heads[best &+ 1], heads[best]) { best &+= 1 }
            guard isBefore(heads[best], moved) else { break }
            (heads[position], position) = (heads[best], best)
        }
        heads[position] = moved
    }

    @inline(__always)
    private func show() {
        if headCount > 0 { entry.pointee = heads[0].entry.pointee } else { entry.pointee.valid = false }
    }
}
