import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// The latest views of one index on this node, and a log of the writes since. A search without an
/// intervening write reuses a view and reads nothing; one after a few writes applies only those.
///
/// The first search creates the cache, and `TextCacheJob` removes it when searches stop.
final class TextViewCache: Sendable {
    enum Start {
        case view(TextView)
        case builder(TextViewBuilder)
    }

    /// A search whose snapshot is slightly older than another's needs an earlier view.
    private static let viewCountMax: Int = 4
    private static let logCountMax: Int = 4_096
    /// The most writes that a search applies on an event loop.
    private static let inlineWriteCountMax: Int = 32

    private let lock = NexaLock()
    // Guarded by `lock`.
    /// By ascending LSN.
    nonisolated(unsafe) private var views: [TextView] = []
    /// The keys of deltas, in no strict order; nil for a change of the manifest. `newest` is the
    /// highest LSN of this write and all before it.
    nonisolated(unsafe) private var log: [(lsn: LSN, newest: LSN, key: [UInt8]?)] = []
    /// The log has all writes after this LSN.
    nonisolated(unsafe) private var floor: LSN = 0
    nonisolated(unsafe) private var watch: KeyWatch?

    init(_ engine: Engine, _ index: TextIndex) {
        let watch: KeyWatch = engine.watch(prefix: index.id) { [weak self] key, lsn in self?.note(key, at: lsn) }
        lock.withLock { (self.watch, floor) = (watch, max(floor, watch.start)) }
    }

    /// The view at the source's snapshot, or the cheapest way to build it.
    func start(_ source: TextSource) throws(DocumentError) -> Start {
        let lsn: LSN = source.snapshot.lsn
        let (base, keys): (TextView?, [[UInt8]]?) = lock.withLock {
            guard let base: TextView = views.last(where: { $0.lsn <= lsn }) else { return (views.last, nil) }
            return (base, base.lsn == lsn ? [] : deltaKeys(after: base.lsn, through: lsn))
        }
        if let base, let keys {
            if keys.isEmpty { return .view(base) }
            guard source.reader.mayBlock || keys.count <= Self.inlineWriteCountMax else { throw .mustOffload }
            return .builder(TextViewBuilder(base, keys: keys))
        }
        guard source.reader.mayBlock else { throw .mustOffload }
        return .builder(try TextViewBuilder(source, reusing: base?.segments ?? [], caches: true))
    }

    func add(_ view: TextView) {
        // The evicted view is freed outside the lock.
        _ = lock.withLock { () -> TextView? in
            guard !views.contains(where: { $0.lsn == view.lsn }) else { return nil }
            views.insert(view, at: views.firstIndex { $0.lsn > view.lsn } ?? views.count)
            return views.count > Self.viewCountMax ? views.removeFirst() : nil
        }
    }

    /// Drops all views but the latest, and with `evictsPages` its cached pages.
    func trim(evictsPages: Bool) {
        let all: [TextView] = lock.withLock {
            defer { views = Array(views.suffix(1)) }
            return views
        }
        if evictsPages { for live: LiveSegment in all.last?.segments ?? [] { live.segment.evictPages() } }
    }

    /// Nil if the manifest has changed, or the log no longer has all the writes. Under `lock`.
    private func deltaKeys(after first: LSN, through last: LSN) -> [[UInt8]]? {
        guard first >= floor else { return nil }
        var keys: [[UInt8]] = []
        for write in log.reversed() {
            if write.newest <= first { break }
            guard write.lsn > first, write.lsn <= last else { continue }
            guard let key: [UInt8] = write.key else { return nil }
            keys.append(key)
        }
        return keys
    }

    private func note(_ key: UnsafeRawBufferPointer?, at lsn: LSN) {
        let kind: TextKey.Kind? = key.flatMap(TextKey.kind)
        // Pages matter only through the manifest that names them.
        if kind == .segment { return }
        let copy: [UInt8]? = kind == .delta ? key.map { Array($0) } : nil
        lock.withLock {
            if log.count == Self.logCountMax {
                floor = max(floor, log[Self.logCountMax / 2].newest)
                log.removeFirst(Self.logCountMax / 2)
            }
            log.append((lsn, max(lsn, log.last?.newest ?? 0), copy))
        }
    }
}
