import NexaSystem
import Testing

struct PrefixSuccessorTests {
    @Test func carriesIntoEarlierBytes() {
        #expect(prefixSuccessor([0x61, 0x62]) == [0x61, 0x63])
        #expect(prefixSuccessor([0x61, 0xFF, 0xFF]) == [0x62])
        #expect(prefixSuccessor([0xFF, 0xFE]) == [0xFF, 0xFF])
        #expect(prefixSuccessor([0xFF, 0xFF]) == nil)
        #expect(prefixSuccessor([]) == nil)
    }

    @Test func boundsExactlyTheKeysWithThePrefix() {
        let alphabet: [UInt8] = [0, 1, 0xFE, 0xFF]
        var keys: [[UInt8]] = [[]]
        var level: [[UInt8]] = [[]]
        for _ in 0..<3 {
            var longer: [[UInt8]] = []
            for key in level { for byte in alphabet { longer.append(key + [byte]) } }
            level = longer
            keys += longer
        }
        for prefix in keys {
            let end: [UInt8]? = prefixSuccessor(prefix)
            for key in keys {
                var isWithin: Bool = !key.lexicographicallyPrecedes(prefix)
                if let end, !key.lexicographicallyPrecedes(end) { isWithin = false }
                let hasPrefix: Bool = key.starts(with: prefix)
                #expect(isWithin == hasPrefix, "\(key) and the prefix \(prefix)")
            }
        }
    }
}
