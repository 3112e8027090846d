import NexaWire

extension MessagePackValue {
    /// The value if it is a non-negative integer, in either encoding.
    package var unsignedValue: UInt64? {
        switch self {
        case .uint(let number): number
        case .int(let number): UInt64(exactly: number)
        default: nil
        }
    }
}
