import Synchronization

/// The batches of a channel that are in flight. Each is retried by itself, so they can reach the
/// node out of order; they are settled in order.
final class ChannelPipeline: Sendable {
    struct Progress {
        var sequence: Int
        var offset: String?
        var writtenCount: Int
        var rejectedCount: Int

        init(_ response: Document, sequence: Int) {
            (self.sequence, offset) = (sequence, response["source_offset"]?.stringValue)
            (writtenCount, rejectedCount) = (response["written"]?.intValue ?? 0, response["rejected"]?.intValue ?? 0)
        }
    }

    private let client: NexaClient
    private let state: Mutex<(progress: Progress, failure: NexaError?)>
    /// Spares each item the lock.
    private let hasFailed: Atomic<Bool> = Atomic(false)
    private let hadGap: Atomic<Bool> = Atomic(false)

    init(_ client: NexaClient, opened: Document) {
        self.client = client
        state = Mutex((Progress(opened, sequence: 0), nil))
    }

    var progress: Progress { state.withLock { $0.progress } }

    /// Throws the error of the first batch that has failed.
    func check() throws(NexaError) {
        if hasFailed.load(ordering: .acquiring), let failure = state.withLock({ $0.failure }) { throw failure }
    }

    /// Whether a batch has arrived too early since the last call. The next one then has to wait for
    /// all others, or it would overtake one that is sent again, and so would each after it.
    func takeGap() -> Bool { hadGap.exchange(false, ordering: .relaxed) }

    func start(_ request: Request, sequence: Int, after previous: Task<Void, Never>?) -> Task<Void, Never> {
        Task {
            let result: Result<Document, NexaError>
            do throws(NexaError) { result = .success(try await commit(request, sequence, after: previous)) } catch {
                result = .failure(error)
            }
            await previous?.value
            state.withLock { state in
                guard state.failure == nil else { return }
                switch result {
                case .success(let response): state.progress = Progress(response, sequence: sequence)
                case .failure(let error):
                    state.failure = error
                    hasFailed.store(true, ordering: .releasing)
                }
            }
        }
    }

    private func commit(_ request: Request, _ sequence: Int, after previous: Task<Void, Never>?) async throws(NexaError)
        -> Document
    {
        while true {
            let isNext: Bool = progress.sequence == sequence - 1
            do throws(NexaError) { return try await client.write(request).document() } catch {
                guard error.kind == .channelGap else { throw error }
                guard !isNext else {
                    let message = "A failover has rolled back acknowledged batches: open the channel again, and use w=majority"
                    throw NexaError(.channelGap, message, code: error.code, details: error.details)
                }
                hadGap.store(true, ordering: .relaxed)
                await previous?.value
                try check()
            }
        }
    }
}
