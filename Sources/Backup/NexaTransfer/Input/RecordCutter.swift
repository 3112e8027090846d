import CSupport

/// Finds the ends of records without parsing them. One thread does this part of the work for the whole input.
///
/// Invariant: a record depends only on the bytes from its start on and, in a JSON array, on whether it is the first one. So
/// reading can begin again at the end of any record and gives the same records. Resuming an import and repeating a batch rely
/// on this.
package struct RecordCutter {
    package enum Shape: Equatable {
        case lines
        case delimited(by: UInt8, skipsSpaces: Bool = false)
        case values
        case arrayElements
        /// The elements of a list that is within this number of maps.
        case listElements(mapCount: Int)
        case messagePack
        case bson
        /// Rows of this length, without anything between them.
        case rows(byteCount: Int)
    }

    package enum Cut: Equatable {
        /// The range of a record, and the start of the next one. An empty range is a blank line.
        case record(Range<Int>, next: Int)
        /// The record continues after the window.
        case needsMore
        case end
        /// The start of the next record cannot be found.
        case broken(String)
    }

    let shape: Shape
    private let lineEnd: UInt8
    /// Whether the next record is the first one of the input.
    var isFirst: Bool

    package init(_ shape: Shape, isFirst: Bool, lineEnd: UInt8 = UInt8(ascii: "\n")) {
        self.shape = shape
        self.isFirst = isFirst
        self.lineEnd = lineEnd
    }

    /// The record that begins at `start`. `isWhole`: the input ends with the window.
    package mutating func next(in window: UnsafeRawBufferPointer, from start: Int, isWhole: Bool) -> Cut {
        let cut: Cut =
            switch shape {
            case .lines: JSONScan(window: window, isWhole: isWhole, lineEnd: lineEnd).line(from: start)
            case .delimited(let delimiter, let skipsSpaces):
                LineScan(window: window, isWhole: isWhole, lineEnd: lineEnd)
                    .delimited(from: start, by: delimiter, skipsSpaces: skipsSpaces)
            case .values: JSONScan(window: window, isWhole: isWhole, lineEnd: lineEnd).value(from: start)
            case .arrayElements:
                JSONScan(window: window, isWhole: isWhole).element(from: start, isFirst: isFirst, mapCount: 0)
            case .listElements(let mapCount):
                JSONScan(window: window, isWhole: isWhole).element(from: start, isFirst: isFirst, mapCount: mapCount)
            case .messagePack: Self.messagePack(in: window, from: start, isWhole: isWhole)
            case .bson: BSONRecord.cut(in: window, from: start, isWhole: isWhole)
            case .rows(let byteCount): Self.row(in: window, from: start, byteCount: byteCount, isWhole: isWhole)
            }
        if case .record = cut { isFirst = false }
        return cut
    }

    private static func row(in window: UnsafeRawBufferPointer, from start: Int, byteCount: Int, isWhole: Bool) -> Cut {
        if window.count - start >= byteCount { return .record(start..<start + byteCount, next: start + byteCount) }
        if !isWhole { return .needsMore }
        return start == window.count ? .end : .broken("the last row is cut off")
    }

    private static func messagePack(in window: UnsafeRawBufferPointer, from start: Int, isWhole: Bool) -> Cut {
        if start == window.count { return isWhole ? .end : .needsMore }
        let byteCount = nexa_mp_skip(window.baseAddress! + start, window.count - start)
        if byteCount > 0 { return .record(start..<start + byteCount, next: start + byteCount) }
        return isWhole ? .broken("the value is cut off, or is not MessagePack") : .needsMore
    }
}
