import NexaDocumentModel
import NexaWire

/// `$covariancePop` and `$covarianceSamp`, by Welford's method. Inputs other than pairs of numbers
/// are ignored.
final class CovarianceFunction: FrameFunction {
    private let isOfSample: Bool
    private var count: Double = 0
    private var mean: (x: Double, y: Double) = (0, 0)
    /// The sum of the products of the deviations from the means.
    private var comoment: Double = 0

    override init(_ name: String, input: Int, _ frame: WindowFrame, _ setting: Setting) {
        isOfSample = name == "$covarianceSamp"
        super.init(name, input: input, frame, setting)
    }

    override func reset() { (count, mean, comoment) = (0, (0, 0), 0) }

    override func add(_ record: RecordCursor) {
        var pair = ElementWalk(record.field(input))
        guard pair.remaining == 2, let x: Double = UpdateNumber(pair.next()!)?.asDouble,
            let y: Double = UpdateNumber(pair.next()!)?.asDouble
        else { return }
        let deviation: Double = x - mean.x
        count += 1
        mean = (mean.x + deviation / count, mean.y + (y - mean.y) / count)
        comoment += deviation * (y - mean.y)
    }

    override func remove(_ record: RecordCursor) -> Bool { false }

    override func result() throws(DocumentError) -> ValueBytes {
        let divisor: Double = isOfSample ? count - 1 : count
        return divisor > 0 ? try program.value(.float(comoment / divisor)) : program.single.null
    }
}
