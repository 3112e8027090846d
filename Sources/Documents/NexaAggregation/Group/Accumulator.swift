import NexaDocumentModel
import NexaWire

/// One field that `$group` computes from the rows of each group.
struct Accumulator {
    enum Operation: String, BitwiseCopyable {
        case sum = "$sum"
        case avg = "$avg"
        case min = "$min"
        case max = "$max"
        case first = "$first"
        case last = "$last"
        case push = "$push"
        case addToSet = "$addToSet"
        case count = "$count"
        case stdDevPop = "$stdDevPop"
        case stdDevSamp = "$stdDevSamp"
        case percentile = "$percentile"
        case median = "$median"
        case mergeObjects = "$mergeObjects"
        case concatArrays = "$concatArrays"
        case setUnion = "$setUnion"
        case firstN = "$firstN"
        case lastN = "$lastN"
        case minN = "$minN"
        case maxN = "$maxN"
        case top = "$top"
        case topN = "$topN"
        case bottom = "$bottom"
        case bottomN = "$bottomN"
    }

    let operation: Operation
    /// The name of the field in the result, as MessagePack text.
    let name: [UInt8]
    /// The expression whose values are gathered. `$count` counts rows and has a constant here.
    let argument: Int32
    /// Of `$percentile` and `$median`: which percentiles to compute, as numbers from 0 to 1.
    var shares: [Double] = []
    /// Of the operations that keep at most `n` values.
    var selection: Selection?
    /// For error messages.
    var stage: Int = 0
}
