import NIOCore

/// A FIFO queue for each database; the databases take turns.
struct RoundRobin<Element> {
    private final class Queue {
        let database: String
        var elements = CircularBuffer<Element>()

        init(_ database: String) { self.database = database }
    }

    /// Those that are not empty.
    private var order = CircularBuffer<Queue>()
    private var queues: [String: Queue] = [:]
    /// The queue that was added to last. It stays when it is empty, so a single database costs
    /// neither a lookup nor an allocation.
    private var recent = Queue("")
    private(set) var count: Int = 0

    var isEmpty: Bool { count == 0 }

    mutating func append(_ element: Element, of database: String) {
        if recent.database != database {
            if !recent.elements.isEmpty { queues[recent.database] = recent }
            recent = queues.removeValue(forKey: database) ?? Queue(database)
        }
        if recent.elements.isEmpty { order.append(recent) }
        recent.elements.append(element)
        count += 1
    }

    mutating func popFirst() -> Element? {
        guard let queue: Queue = order.popFirst() else { return nil }
        let element: Element = queue.elements.removeFirst()
        count -= 1
        if !queue.elements.isEmpty { order.append(queue) } else if queue !== recent { queues[queue.database] = nil }
        return element
    }
}
