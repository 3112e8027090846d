import NexaDocuments
import NexaSystem

extension NodeContext {
    func writeIndexes(_ text: inout PrometheusText) {
        let (view, methods) = (store.catalog.view, store.catalog.accessMethods.all)
        var indexes = methods.map { _ in [CollectionIndex]() }
        for collection in view.databaseNames.lazy.flatMap({ view.collections(of: $0) ?? [] }) {
            for index in collection.indexes { indexes[index.header.methodPosition].append((collection, index)) }
        }
        for (method, own) in zip(methods, indexes) { method.writeMetrics(of: own, store, to: &text) }
    }
}
