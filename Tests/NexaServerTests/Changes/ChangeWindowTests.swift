import NexaCommands
import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaTestKit
import Testing

struct ChangeWindowTests {
    private static func route(floor: LSN = 1) -> ChangeRoute {
        ChangeRoute(ChangeSelector(ChangeFilter()).interest, loop: 0, floorLSN: floor)
    }

    private static func position(_ lsn: LSN) -> ChangePosition {
        ChangePosition(LogPosition(epoch: 3, lsn: lsn), chain: lsn * 10)
    }

    /// One record with one document of this size, whose bytes are the low byte of the LSN.
    @discardableResult
    private static func write(_ lsn: LSN, byteCount: Int = 10, to routes: [ChangeRoute], _ window: inout ChangeWindow)
        -> [ChangeRoute]
    {
        withBytes([UInt8](repeating: UInt8(lsn & 255), count: byteCount)) { bytes in
            let document = DocumentView(key: .init(rebasing: bytes[..<1]), bytes: bytes, flags: [], lsn: lsn)
            let change = Change(initial: document, in: CollectionName(database: "d", collection: "c"))
            for route in routes { window.add(change, at: position(lsn), to: route) }
        }
        return window.seal(at: position(lsn))
    }

    private static func lsns(_ window: ChangeWindow, _ route: ChangeRoute, from lsn: LSN) -> [LSN]? {
        window.backlog(of: route, from: lsn)?.segments.flatMap { segment in
            segment.places.map { place in
                let entry = segment.chunk.entries[Int(place)]
                #expect(entry.change.document?.bytes.allSatisfy { $0 == UInt8(entry.position.record.lsn & 255) } == true)
                return entry.position.record.lsn
            }
        }
    }

    @Test func eachRouteHasItsOwnChangesOnce() {
        var window = ChangeWindow()
        let (one, other) = (Self.route(), Self.route(floor: 3))
        #expect(Self.write(1, to: [one], &window) == [one])
        #expect(Self.write(2, to: [other], &window).isEmpty, "it has joined later")
        Self.write(3, to: [one, other, one], &window)
        Self.write(4, to: [], &window)
        #expect(Self.lsns(window, one, from: 1) == [1, 3])
        #expect(Self.lsns(window, one, from: 2) == [3])
        #expect(Self.lsns(window, other, from: 2) == nil)
        #expect(Self.lsns(window, other, from: 4) == [])
        #expect(window.backlog(of: one, from: 4)?.end == Self.position(4))
    }

    @Test func anEvictionLeavesIdleRoutesInPlace() {
        var window = ChangeWindow()
        let (busy, idle) = (Self.route(), Self.route())
        for lsn in LSN(1)...20 { Self.write(lsn, byteCount: 1 << 20, to: [busy], &window) }
        #expect(Self.lsns(window, busy, from: 10) == nil, "11 MiB do not fit")
        #expect(Self.lsns(window, busy, from: 19) == [19, 20])
        #expect(window.backlog(of: idle, from: 1)?.end == Self.position(20))
    }

    @Test func aLargeChangeWakesItsRouteToReadTheLog() {
        var window = ChangeWindow()
        let route = Self.route()
        #expect(Self.write(1, byteCount: 2 << 20, to: [route], &window) == [route])
        #expect(Self.lsns(window, route, from: 1) == nil)
        #expect(Self.lsns(window, route, from: 2) == [])
    }

    @Test func aLongBacklogComesInParts() {
        var window = ChangeWindow()
        let route = Self.route()
        for lsn in LSN(1)...100 { Self.write(lsn, to: [route], &window) }
        #expect(Self.lsns(window, route, from: 1) == Array(1...64))
        #expect(window.backlog(of: route, from: 1)?.end == nil)
        #expect(window.backlog(of: route, from: 65)?.end == Self.position(100))
    }
}
