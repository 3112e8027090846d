/// The form of a file that holds nothing but vectors: rows of the same length.
package struct VectorRows: Equatable, Sendable {
    /// The limit of a node.
    static let dimensionCountMax = 65_535

    enum Element: Equatable {
        case float16, float32, float64

        var byteCount: Int {
            switch self {
            case .float16: 2
            case .float32: 4
            case .float64: 8
            }
        }
    }

    let element: Element
    package let dimensions: Int
    /// Number of rows that the file says it has; nil: it does not say.
    let count: UInt64?
    /// Whether each row begins with the number of its dimensions, in 4 bytes.
    let hasPrefix: Bool

    var prefixByteCount: Int { hasPrefix ? 4 : 0 }
    var rowByteCount: Int { prefixByteCount + dimensions * element.byteCount }

    /// Checks that the ids are as many as the rows, if that number is known.
    func check(_ ids: RowIDs, _ name: String) throws(TransferError) {
        guard let count, count != UInt64(ids.count) else { return }
        throw .unusable("--ids has \(ids.count) lines, and \(name) has \(count) rows")
    }

    /// Why a file with this number of bytes behind its header is not whole; nil if it is.
    func objection(byteCount: UInt64) -> String? {
        let rowByteCount = UInt64(rowByteCount)
        guard let count else {
            return byteCount % rowByteCount == 0 ? nil : "its last row is cut off, or its rows have different dimensions"
        }
        let (expected, isTooLarge) = count.multipliedReportingOverflow(by: rowByteCount)
        guard isTooLarge || expected != byteCount else { return nil }
        return "its header says \(count) rows, and it has bytes for \(byteCount / rowByteCount): it is cut off, or was changed"
    }
}
