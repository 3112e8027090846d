import NexaCommands
import Testing

struct TenantHistoryTests {
    @Test func aTenantDisplacesOnlyThoseThatHaveMore() {
        var history = TenantHistory<Int, Bool>(countMax: 4)
        history.add(true, for: 0, of: .user("quiet"))
        for key in 1...20 { history.add(true, for: key, of: .user("busy")) }
        #expect((0...30).filter { history[$0] != nil } == [0, 18, 19, 20])
        for key in 21...23 { history.add(true, for: key, of: .user("quiet")) }
        #expect((0...30).filter { history[$0] != nil } == [19, 20, 22, 23])
    }
}
