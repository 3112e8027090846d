// The answer buffer of a connection: raw memory that grows, written at the end and consumed at the front.
//
//     | consumed | readable: byteCount bytes | free |
//     0          head                        tail   capacity
//
// Offsets that callers see count from `head`. Consuming moves `head`; the space comes back when the buffer runs empty or before
// it would grow. Steady traffic therefore allocates nothing. Confined to one thread (an event loop or a pool thread); not
// Sendable.

/// Public, as are a few other types of this module, though only this package uses them: the compiler inlines only public
/// functions into other modules, whatever the attributes of others say.
///
/// Growable raw output memory with writers for frames (here) and MessagePack (`OutputBytes+MessagePack.swift`).
public final class OutputBytes {
    /// The four variables stand behind a pointer of their own: as stored properties of a class each access would pay a run-time
    /// check for exclusivity, several per value written (measured: 330 ns against 40 ns for a small answer).
    @usableFromInline
    struct State {
        @usableFromInline var base: UnsafeMutableRawPointer
        @usableFromInline var capacity: Int
        @usableFromInline var head = 0
        @usableFromInline var tail = 0
    }

    @usableFromInline let state: UnsafeMutablePointer<State>

    @inlinable var base: UnsafeMutableRawPointer {
        get { state.pointee.base }
        set { state.pointee.base = newValue }
    }
    @inlinable var capacity: Int {
        get { state.pointee.capacity }
        set { state.pointee.capacity = newValue }
    }
    @inlinable var head: Int {
        get { state.pointee.head }
        set { state.pointee.head = newValue }
    }
    @inlinable var tail: Int {
        get { state.pointee.tail }
        set { state.pointee.tail = newValue }
    }

    public init(capacity: Int = 4096) {
        let capacity = max(64, capacity)
        state = .allocate(capacity: 1)
        state.initialize(to: State(base: .allocate(byteCount: capacity, alignment: 16), capacity: capacity))
    }

    deinit {
        base.deallocate()
        state.deallocate()
    }

    /// Bytes written and not yet consumed.
    @inlinable public var byteCount: Int {
        @inline(__always) get { tail &- head }
    }
    @inlinable public var isEmpty: Bool { tail == head }
    /// Memory held, for limits and metrics.
    @inlinable public var capacityByteCount: Int { capacity }

    /// The readable bytes and the consumed ones in front of them, whose memory is not free yet.
    package var occupiedByteCount: Int { tail }

    /// The readable bytes; valid during `body` only.
    @inlinable
    public func withUnsafeBytes<R, E: Error>(_ body: (UnsafeRawBufferPointer) throws(E) -> R) throws(E) -> R {
        try body(UnsafeRawBufferPointer(start: base + head, count: tail - head))
    }

    /// The readable bytes, valid until the next writing call.
    @inlinable public var bytes: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: base + head, count: tail - head) }

    // MARK: Room

    /// Makes room for `count` more bytes, so that appending them does not allocate.
    @inlinable @inline(__always)
    public func reserve(_ count: Int) {
        if capacity &- tail < count { makeRoom(count) }
    }

    @usableFromInline
    func makeRoom(_ count: Int) {
        precondition(count >= 0)
        let used = tail - head
        if capacity - used >= count && head >= used {
            // The consumed part is at least as large as the rest: moving costs no more than the bytes already sent.
            base.copyMemory(from: base + head, byteCount: used)
        } else {
            let (needed, overflow) = used.addingReportingOverflow(count)
            precondition(!overflow && needed <= Int.max / 2)
            resize(to: max(capacity * 2, needed))
        }
        head = 0
        tail = used
    }

    /// Moves the bytes into memory of exactly this size.
    package func resize(to capacity: Int) {
        precondition(capacity >= byteCount)
        let memory = UnsafeMutableRawPointer.allocate(byteCount: capacity, alignment: 16)
        memory.copyMemory(from: base + head, byteCount: byteCount)
        base.deallocate()
        state.pointee = State(base: memory, capacity: capacity, tail: byteCount)
    }

    /// Forgets all bytes; with `keepingCapacity` false also gives memory beyond the default back.
    public func removeAll(keepingCapacity: Bool = true) {
        head = 0
        tail = 0
        if !keepingCapacity && capacity > 4096 {
            base.deallocate()
            capacity = 4096
            base = .allocate(byteCount: capacity, alignment: 16)
        }
    }

    /// Frees all memory but that of the readable bytes.
    package func shrinkToFit() {
        let used: Int = byteCount
        let memory = UnsafeMutableRawPointer.allocate(byteCount: max(used, 4096), alignment: 16)
        memory.copyMemory(from: base + head, byteCount: used)
        base.deallocate()
        state.pointee = State(base: memory, capacity: max(used, 4096), head: 0, tail: used)
    }

    /// Appends the bytes of `other` and empties it. If this buffer is empty, many bytes are moved without a copy.
    package func append(draining other: OutputBytes) {
        if isEmpty, other.byteCount > 64 << 10 {
            return withExtendedLifetime(other) { swap(&state.pointee, &other.state.pointee) }
        }
        append(other.bytes)
        other.removeAll()
    }

    /// Consumes `count` bytes at the front (they were sent).
    public func removeFirst(_ count: Int) {
        precondition(count >= 0 && count <= byteCount)
        head += count
        if head == tail {
            head = 0
            tail = 0
        }
    }

    /// Cuts the buffer back to `byteCount` readable bytes.
    public func truncate(to byteCount: Int) {
        precondition(byteCount >= 0 && byteCount <= self.byteCount)
        tail = head + byteCount
    }

    // MARK: Raw bytes

    @inlinable
    public func append(_ bytes: UnsafeRawBufferPointer) {
        guard let source = bytes.baseAddress, bytes.count > 0 else { return }
        reserve(bytes.count)
        (base + tail).copyMemory(from: source, byteCount: bytes.count)
        tail &+= bytes.count
    }

    public func append(_ bytes: [UInt8]) {
        bytes.withUnsafeBytes { append($0) }
    }

    /// Appends `count` bytes that `fill` writes; `fill` must write all of them.
    @inlinable
    public func append(count: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void) {
        reserve(count)
        fill(UnsafeMutableRawBufferPointer(start: base + tail, count: count))
        tail &+= count
    }

    /// Appends what `fill` writes: at most `count` bytes. It answers where they end.
    @inlinable @inline(__always)
    public func append(atMost count: Int, _ fill: (UnsafeMutableRawPointer) -> UnsafeMutableRawPointer) {
        reserve(count)
        let start = base + tail
        let end = fill(start)
        assert(end >= start && end - start <= count)
        tail &+= end - start
    }

    @inlinable
    public func appendU8(_ value: UInt8) {
        reserve(1)
        base.storeBytes(of: value, toByteOffset: tail, as: UInt8.self)
        tail &+= 1
    }

    /// Appends an integer in network byte order.
    @inlinable
    public func appendBE<T: FixedWidthInteger & BitwiseCopyable>(_ value: T) {
        reserve(MemoryLayout<T>.size)
        base.storeBytes(of: value.bigEndian, toByteOffset: tail, as: T.self)
        tail &+= MemoryLayout<T>.size
    }

    /// Overwrites an integer in network byte order at `offset` from the front.
    @inlinable
    public func storeBE<T: FixedWidthInteger & BitwiseCopyable>(_ value: T, at offset: Int) {
        precondition(offset >= 0 && offset + MemoryLayout<T>.size <= byteCount)
        base.storeBytes(of: value.bigEndian, toByteOffset: head + offset, as: T.self)
    }

    /// Moves what stands behind `offset` (from the front) back by `count` bytes; the gap keeps its old bytes until the caller
    /// writes there.
    public func insertGap(_ count: Int, at offset: Int) {
        precondition(count >= 0 && offset >= 0 && offset <= byteCount)
        reserve(count)
        (base + head + offset + count).copyMemory(from: base + head + offset, byteCount: byteCount - offset)
        tail += count
    }
}
