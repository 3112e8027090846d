import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaWire

/// Gives each step of a move to its handler as a typed value. The response waits until its LSN has the
/// write concern.
struct MoveCommands: RequestHandler {
    let executor: Executor
    let moves: MoveKeeper
    let log: ChangeLog
    let consumers: ConsumerRetention
    let indexes: IndexLauncher
    let authenticator: Authenticator
    let running: RunningOperations

    func run(_ call: inout Call, _ payload: Bytes) throws(DocumentError) -> Reply {
        let step: MoveStep = try MoveStep(&call, payload, executor)
        let response: any MoveResponse = try respond(to: step, &call)
        return Reply(response.value, at: response.lsn, hold: response.lsn)
    }

    private func respond(to step: MoveStep, _ call: inout Call) throws(DocumentError) -> any MoveResponse {
        switch call.type {
        case .moveStatus: return try source.status(step, &call)
        case .moveOutBegin: return try source.begin(step.request(), step, &call)
        case .moveOutSchema: return try reads.schema(step.request(), step)
        case .moveOutScan: return try reads.scan(step.request(), step)
        case .moveOutLog: return try reads.readLog(step.request(), step)
        case .moveOutFence: return try source.fence(step.request(), step)
        case .moveOutRelease: return try source.release(step.request(), step)
        case .moveInCheck: return try locked(step, target.check)
        case .moveInBegin: return try locked(step, target.begin)
        case .moveInSchema: return try locked(step, copy.schema)
        case .moveInWrite: return try locked(step, copy.write)
        case .moveInIndexes: return try locked(step, copy.buildIndexes)
        case .moveInHash: return try locked(step, copy.hash)
        case .moveInReady: return try locked(step, target.ready)
        case .moveInspect: return try recovery.inspect(step.request(), step, &call)
        case .moveAbort: return try recovery.abort(step)
        case .moveConfirm: return try recovery.confirm(step.request(), step)
        case .moveDrop: return try recovery.drop(step.request(), step, &call)
        case .moveYield: return try recovery.yield(step.request(), step)
        case .moveReinstate: return try recovery.reinstate(step.request(), step)
        default: preconditionFailure("the step \(call.type.name) has no handler")
        }
    }

    /// Runs a step of the target while no other can invalidate its ticket.
    private func locked<Request: MoveRequest>(
        _ step: MoveStep, _ handle: (Request, MoveStep) throws(DocumentError) -> Request.Response
    ) throws(DocumentError) -> Request.Response {
        let request: Request = try step.request()
        return try moves.withLock(of: step.database) { () throws(DocumentError) in try handle(request, step) }
    }

    private var reads: MoveReadCommands { MoveReadCommands(executor: executor, memory: moves.memory, log: log) }
    private var copy: MoveCopyCommands { MoveCopyCommands(executor: executor, memory: moves.memory, indexes: indexes) }

    private var source: MoveSourceCommands {
        MoveSourceCommands(executor: executor, reads: reads, consumers: consumers, logins: logins, running: running)
    }

    private var target: MoveTargetCommands { MoveTargetCommands(executor: executor, copy: copy, log: log, logins: logins) }
    private var recovery: RecoveryCommands { RecoveryCommands(executor: executor, moves: moves, log: log, consumers: consumers) }
    private var logins: MoveLoginCheck { MoveLoginCheck(executor: executor, authenticator: authenticator) }
}
