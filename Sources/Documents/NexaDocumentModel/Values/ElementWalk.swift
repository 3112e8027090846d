import NexaWire

/// The elements of an array, one after the other; none for other values.
package struct ElementWalk {
    private var reader: MessagePackReader
    package private(set) var remaining: Int

    package init(_ array: ValueBytes) {
        reader = MessagePackReader(array)
        remaining = (try? reader.readArrayHeader()) ?? 0
    }

    /// The bytes of the remaining elements of `array`, which is the one that is walked.
    package func rest(of array: ValueBytes) -> ValueBytes { ValueBytes(rebasing: array[reader.position...]) }

    @inline(__always)
    package mutating func next() -> ValueBytes? {
        guard remaining > 0, let element = try? reader.readRawValue() else { return nil }
        remaining -= 1
        return element
    }
}
