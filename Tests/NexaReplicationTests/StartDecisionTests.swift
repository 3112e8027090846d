import NexaReplication
import NexaSystem
import Testing

/// The directory last ran as member "c" of a, b and c.
@Suite struct StartDecisionTests {
    private static let file = FileIdentity(inode: 5, birthNanoseconds: 9)
    private static let usual = "a=a:1,b=b:1,c=c:1"

    private static func members(_ text: String) -> ClusterConfiguration {
        ClusterConfiguration(
            members: text.split(separator: ",").map { Member(name: String($0.prefix(1)), address: String($0.dropFirst(2))) })
    }

    private func decide(
        name: String = "c", address: String = "c:1", members: String = usual, follow: String? = "a:1", stored: String? = nil,
        file: FileIdentity? = file, standing: Standing = .member, commitHint: LSN = 10
    ) -> StartDecision {
        let before = NodeSetup(name: "c", address: "c:1", configuration: Self.members(Self.usual))
        var state = DurableState(
            clusterID: Bench.cluster, vote: Vote(epoch: 1, leader: NodeID(name: "a"), standing: standing), end: 10,
            commitHint: commitHint)
        state.configuration = stored.map(Self.members)
        let setup = NodeSetup(name: name, address: address, configuration: Self.members(members), follow: follow)
        return StartDecision(
            setup, state, owner: file.map { _ in DirectoryOwner(before, file: Self.file) },
            isCopy: file?.isSameFile(as: Self.file) == false)
    }

    @Test func anUnchangedOrReleasedDirectoryStaysAMember() {
        for file in [Self.file, FileIdentity(inode: 5, birthNanoseconds: 0), nil] {
            let decision = decide(file: file)
            #expect(decision.suspension == nil && decision.abandonedMembers.isEmpty && decision.readdressed == nil)
        }
    }

    @Test func refusesToLeadAlone() {
        #expect(decide(members: "c=c:1", follow: nil).abandonedMembers.map(\.name).sorted() == ["a", "b", "c"])
        #expect(decide(name: "x", members: "x=c:1", follow: nil).abandonedMembers.count == 3)
        #expect(decide(members: "c=c:1").abandonedMembers.isEmpty)
        // The others were removed by a membership change.
        #expect(decide(members: "c=c:1", follow: nil, stored: "c=c:1").abandonedMembers.isEmpty)
    }

    @Test func suspendsADirectoryThatMayLackPromises() {
        #expect(decide(name: "b", address: "b:1").suspension == .renamed(from: "c"))
        #expect(decide(file: FileIdentity(inode: 6, birthNanoseconds: 9)).suspension == .copied)
        #expect(decide(file: FileIdentity(inode: 5, birthNanoseconds: 10)).suspension == .copied)
        #expect(decide(commitHint: 11).suspension == .reverted)
        #expect(decide(address: "x:1").suspension == .moved(from: "c:1"))
        #expect(decide(members: "a=a:1,b=b:1,c=x:1").suspension == .moved(from: "c:1"))
        #expect(decide(members: "c=c:1,x=x:1").suspension == .otherMembers)
        #expect(decide(members: "b=b:1,c=c:1,x=x:1").suspension == nil)
    }

    /// A suspended node may win a unanimous election, which a newcomer must not.
    @Test func aCopyOfANewcomerStaysANewcomer() {
        #expect(decide(file: FileIdentity(inode: 6, birthNanoseconds: 9), standing: .newcomer).suspension == nil)
    }

    @Test func onlyAnEditedAddressReplacesAStoredOne() {
        let stored = "a=a:1,b=b:2,c=c:1,d=d:1"
        #expect(decide(stored: stored).readdressed == nil)
        #expect(decide(members: "a=a:3,b=b:1,c=c:1", stored: stored).readdressed == Self.members("a=a:3,b=b:2,c=c:1,d=d:1"))
        // A directory of a release has no record of the last setting.
        #expect(decide(members: "a=a:3,b=b:1,c=c:1", stored: stored, file: nil).readdressed == nil)
        #expect(
            decide(address: "c:3", members: "a=a:3,b=b:3,c=c:3", stored: stored, file: nil).readdressed
                == Self.members("a=a:3,b=b:3,c=c:3,d=d:1"))
    }
}
