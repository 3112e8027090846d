import NIOCore
import NexaDocumentModel
import NexaSystem
import NexaWire

/// The transactions of one connection, by the numbers that its client chose. Safe to use from any
/// thread.
package final class TransactionTable: Sendable {
    /// An aborted transaction stays until its client ends it, to report the cause. Of more than this
    /// many the oldest are forgotten, and requests find them not open.
    private static let endedCountMax: Int = 256

    private let lock = NexaLock()
    // Guarded by `lock`.
    nonisolated(unsafe) private var transactions: [UInt64: OpenTransaction] = [:]
    nonisolated(unsafe) private var offloaded: [UInt64] = []
    nonisolated(unsafe) private var pruneCount: Int = 2 * endedCountMax
    nonisolated(unsafe) private var address: SocketAddress?

    package init() {}

    package var client: SocketAddress? {
        get { lock.withLock { address } }
        set { lock.withLock { address = newValue } }
    }

    package subscript(number: UInt64) -> OpenTransaction? {
        get { lock.withLock { transactions[number] } }
        set {
            _ = lock.withLock {
                if transactions.count >= pruneCount { prune() }
                return newValue.map { transactions.updateValue($0, forKey: number) } ?? transactions.removeValue(forKey: number)
            }
        }
    }

    package var isEmpty: Bool { lock.withLock { transactions.isEmpty && offloaded.isEmpty } }

    /// The number of each request that is in the work pool, or waits for it. While a transaction has
    /// one, its later requests queue behind that.
    package func setOffloaded(_ numbers: [UInt64]) { lock.withLock { offloaded = numbers } }

    package func hasOffloaded(_ number: UInt64) -> Bool { lock.withLock { offloaded.contains(number) } }

    package func expire(at now: UInt64) {
        for transaction in all { transaction.expire(at: now) }
        lock.withLock { if transactions.count > Self.endedCountMax { prune() } }
    }

    /// Under `lock`.
    private func prune() {
        let ended: [(key: UInt64, value: OpenTransaction)] = transactions.filter(\.value.hasEnded).sorted {
            $0.value.id < $1.value.id
        }
        for (number, _) in ended.dropLast(Self.endedCountMax) { transactions[number] = nil }
        pruneCount = 2 * max(Self.endedCountMax, transactions.count)
    }

    /// A write has failed, and it is not known whose it was.
    package func abortAll(_ cause: DocumentError) { for transaction in all { transaction.abort(cause) } }

    /// The connection has closed, or has logged in again.
    package func removeAll() {
        abortAll(OpenTransaction.notOpen)
        _ = lock.withLock { exchange(&transactions, with: [:]) }
    }

    private var all: [OpenTransaction] { lock.withLock { Array(transactions.values) } }
}
