import NexaSystem
import NexaTestKit
import Testing

@testable import NexaStorage

@Suite struct BallastTests {
    @Test func oneReleaseServesEveryWriteThatFoundNoSpace() {
        let fileSystem = CrashFileSystem()
        let ballast = Ballast(path: "/ballast", fileSystem: fileSystem)
        #expect(!ballast.release())
        ballast.resize(to: 4096)
        #expect(ballast.byteCount == 4096)
        #expect(ballast.release() && !fileSystem.exists("/ballast"))
        #expect(ballast.release())
    }
}
