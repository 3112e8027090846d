// Validates a received batch before the state machine sees it: each record's format and checksum,
// consecutive LSNs and a single epoch. It also computes the chain hash. Pure; the engine validates
// again what it appends.

import NexaReplication
import NexaStorage
import NexaSystem
import NexaWAL

enum BatchValidator {
    struct Fault: Error {
        let reason: String
    }

    static func validate(_ header: BatchHeader, _ records: UnsafeRawBufferPointer) -> Result<BatchArrival, Fault> {
        var cursor = ReplicatedRecordCursor(records)
        var next = header.first
        var chain = header.previousChain
        var beginsEpoch = false
        do {
            while let record = try cursor.next() {
                guard record.header.lsn == next else {
                    return .failure(Fault(reason: "got LSN \(record.header.lsn), expected \(next)"))
                }
                guard record.header.epoch == header.recordEpoch else {
                    return .failure(Fault(reason: "LSN \(next) is of epoch \(record.header.epoch), not \(header.recordEpoch)"))
                }
                if record.header.type == .epochStart {
                    guard next == header.first else {
                        return .failure(Fault(reason: "an epoch begins in the middle of a batch, at LSN \(next)"))
                    }
                    beginsEpoch = true
                }
                chain = LogChain.advanced(chain, by: record.header.recordHash)
                next += 1
            }
        } catch {
            return .failure(Fault(reason: "\(error)"))
        }
        guard next == header.last + 1 else {
            return .failure(Fault(reason: "the batch ends with LSN \(next - 1), not \(header.last)"))
        }
        return .success(
            BatchArrival(header: header, lastChain: chain, byteCount: UInt64(records.count), beginsEpoch: beginsEpoch))
    }
}
