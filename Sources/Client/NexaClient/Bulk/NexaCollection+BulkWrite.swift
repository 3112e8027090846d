import NexaWire

/// One request of a bulk write, or for a write of many documents the first of several.
private enum BulkStep {
    case inserts(Request, count: Int)
    case change(Request, isMany: Bool, upsert: Bool)
}

/// Errors that concern one operation, after which an unordered list continues.
private let operationErrors: Set<String> = [
    "BAD_FILTER", "BAD_REQUEST", "BAD_UPDATE", "CONFLICT", "DUPLICATE", "NO_SUCH_INDEX", "TOO_LARGE",
]
private let insertCountMax: Int = 1000
private let insertByteCountMax: Int = 1 << 20

extension NexaCollection {
    /// Runs a list of inserts and of writes by filter, one after the other. Consecutive inserts
    /// share a request; every other operation is one of its own, with its own time limit.
    ///
    /// An operation that cannot be encoded fails the call before its first write. Otherwise the
    /// first failure ends the list, unless `ordered` is false, and the other writes remain. In a
    /// transaction, any failure aborts it.
    @discardableResult
    public func bulkWrite(
        _ models: [WriteModel<Element>], ordered: Bool = true
    ) async throws(BulkWriteError) -> BulkWriteResult {
        var result = BulkWriteResult()
        do throws(NexaError) {
            let ordered: Bool = ordered || client.scope != nil
            for step: BulkStep in try steps(of: models, ordered: ordered) where !ordered || result.failures.isEmpty {
                switch step {
                case .inserts(let request, let count):
                    try result.add(BatchResult(await client.write(request).document()), count: count, ordered: ordered)
                case .change(let request, let isMany, let upsert): try await change(request, isMany, upsert, &result)
                }
            }
        } catch {
            throw BulkWriteError(error: client.failedWrite(error), result: client.scope == nil ? result : BulkWriteResult())
        }
        guard let first: BatchResult.Failure = result.failures.first else { return result }
        throw BulkWriteError(error: first.error, result: result)
    }

    private func steps(of models: [WriteModel<Element>], ordered: Bool) throws(NexaError) -> [BulkStep] {
        var steps: [BulkStep] = []
        let documents = OutputBytes(capacity: 512)
        var count: Int = 0
        func closeBatch() {
            guard count > 0 else { return }
            let request: Request = .batchWrite(
                database: database, collection: name, documents: EncodedValue(elements: documents.bytes, count: count),
                atomic: client.scope != nil, ordered: ordered)
            steps.append(.inserts(request, count: count))
            documents.removeAll()
            count = 0
        }
        for (index, model) in models.enumerated() {
            do throws(NexaError) {
                if case .insert(let element) = model.action {
                    let document: EncodedValue = try EncodedValue(newDocument: element, keys)
                    if count == insertCountMax || documents.byteCount + document.output.byteCount > insertByteCountMax {
                        closeBatch()
                    }
                    withExtendedLifetime(document.output) { documents.append(document.output.bytes) }
                    count += 1
                } else {
                    closeBatch()
                    let request: Request = try keyed(request(for: model), upsert: model.upsert && !model.isMany)
                    try request.checkNames()
                    steps.append(.change(request, isMany: model.isMany, upsert: model.upsert))
                }
            } catch {
                throw NexaError(error.kind, "Operation \(index): \(error.message)", code: error.code, details: error.details)
            }
        }
        closeBatch()
        return steps
    }

    /// A write of many documents gets its `upsert` from `changeMany`.
    private func request(for model: WriteModel<Element>) throws(NexaError) -> Request {
        var (updates, data): (DocumentValue?, EncodedValue?)
        switch model.action {
        case .update(let document): updates = .document(document)
        case .insert(let element), .replace(let element): data = try EncodedValue(document: element)
        case .delete:
            return .deleteByFilter(
                database: database, collection: name, filters: model.filter, sort: model.sort.value, hint: model.hint,
                many: model.isMany.trueOrNil, anyOrder: model.anyOrder.trueOrNil
            ).collated(model.collation)
        }
        return .updateByFilter(
            database: database, collection: name, filters: model.filter, sort: model.sort.value,
            upsert: (model.upsert && !model.isMany).trueOrNil, hint: model.hint, updates: updates, data: data,
            many: model.isMany.trueOrNil, anyOrder: model.anyOrder.trueOrNil
        ).collated(model.collation)
    }

    /// Throws only an error that ends the whole list.
    private func change(
        _ request: Request, _ isMany: Bool, _ upsert: Bool, _ result: inout BulkWriteResult
    ) async throws(NexaError) {
        let isDelete: Bool = request.type == .deleteByFilter
        do throws(NexaError) {
            let done: UpdateResult = isMany ? try await changeMany(request, nil, upsert: upsert) : try await changeOne(request)
            result.add(matched: done.matched, modified: done.modified, isDelete: isDelete)
            result.upsertedIDs[result.acknowledged] = done.upsertedIDValue
        } catch {
            if isMany, let done: Document = error.details {
                result.add(matched: done["matched"]?.intValue ?? 0, modified: done["modified"]?.intValue ?? 0, isDelete: isDelete)
            }
            guard client.scope == nil, operationErrors.contains(error.code ?? "") else { throw error }
            result.failures.append(BatchResult.Failure(index: result.acknowledged, error: error))
        }
        result.acknowledged += 1
    }
}

extension BulkWriteResult {
    fileprivate mutating func add(matched: Int, modified: Int, isDelete: Bool) {
        if isDelete {
            deleted += modified
        } else {
            self.matched += matched
            self.modified += modified
        }
    }

    fileprivate mutating func add(_ batch: BatchResult, count: Int, ordered: Bool) throws(NexaError) {
        var (ids, failed) = (batch.idValues.compactMap { $0 }[...], batch.failures[...])
        for position: Int in 0..<count where !ordered || failures.isEmpty {
            if failed.first?.index == position {
                failures.append(BatchResult.Failure(index: acknowledged, error: failed.removeFirst().error))
            } else if let id: DocumentValue = ids.popFirst() {
                insertedIDs[acknowledged] = id
            } else {
                throw NexaError(.protocolViolation, "The response to a batch lacks an operation")
            }
            acknowledged += 1
        }
    }
}
