// Text fixtures for the picker. A line describes a table:
//
//     L0 #7 a-f 10           table 7 of level 0 with keys a...f and 10 MiB; levels list L0 newest first, others ascending
//     L2 #3 a-c 5 del        half of it are deletions          L2 #3 a-c 5 range     it holds range tombstones

import NexaStorage
import Testing

@Suite struct CompactionPickerTests {
    @Test func nothingToDoInAnEmptyOrSmallStore() {
        #expect(pick("") == "nothing")
        #expect(pick("L0 #1 a-z 16") == "nothing")
        #expect(pick("L6 #1 a-m 30 / L6 #2 n-z 30") == "nothing")
    }

    @Test func fourOverlappingTablesOfL0GoStraightToTheLastLevelOfASmallStore() {
        #expect(
            pick("L0 #4 a-z 4 / L0 #3 b-y 4 / L0 #2 a-x 4 / L0 #1 c-z 4 / L6 #9 a-k 10 / L6 #10 l-z 10")
                == "levelZero L0 #4 #3 #2 #1 -> L6 with #9 #10")
    }

    @Test func aCompactionThatDoesNotFitTheDiskIsDoneInSteps() {
        func fitted(_ text: String, room: UInt64) -> String {
            let levels = parse("L0 #4 a-z 4 / L0 #3 a-z 4 / L0 #2 a-z 4 / L0 #1 a-z 4 / " + text)
            let pick = CompactionPicker.pick(levels: levels, oldestBoundary: 0, policy: CompactionPolicy())
            return describe(pick?.fitted(to: room << 20, levels: levels))
        }
        #expect(fitted("L6 #9 a-z 20", room: 36) == "levelZero L0 #4 #3 #2 #1 -> L6 with #9")
        #expect(fitted("L6 #9 a-z 20", room: 30) == "levelZero L0 #2 #1 -> L6 with #9")
        #expect(fitted("L6 #9 a-z 20", room: 10) == "levelZero L0 #1 -> L5")
        #expect(fitted("L5 #7 a-b 9 / L5 #8 c-z 9 / L6 #9 a-b 5 / L6 #10 c-z 200", room: 15) == "levelZero L5 #7 -> L6 with #9")
    }

    @Test func tablesOfL0ThatDoNotOverlapMoveOneByOne() {
        #expect(pick("L0 #4 p-z 16 / L0 #3 k-o 16 / L0 #2 f-j 16 / L0 #1 a-e 16") == "levelZero L0 #1 -> L6 move")
    }

    @Test func onlyTheOverlappingPartOfL0IsTaken() {
        #expect(
            pick("L0 #5 t-z 20 / L0 #4 a-d 20 / L0 #3 c-f 20 / L0 #2 x-y 20 / L0 #1 b-c 20")
                == "levelZero L0 #4 #3 #1 -> L6")
    }

    @Test func aLargeStoreGetsLevelsBetween() {
        // 1 GiB in L6: base is L4; L0 goes there.
        let bottom = (0..<32).map { "L6 #\(100 + $0) k\($0 + 10)-k\($0 + 10)z 32" }.joined(separator: " / ")
        #expect(pick("L0 #4 a-z 4 / L0 #3 a-z 4 / L0 #2 a-z 4 / L0 #1 a-z 4 / " + bottom) == "levelZero L0 #4 #3 #2 #1 -> L4")
    }

    @Test func aFullLevelGivesTheTableWithTheLeastOverlapBelow() {
        let bottom = "L6 #20 a-c 500 / L6 #21 d-f 500 / L6 #22 g-i 10 / L6 #23 j-z 500"
        #expect(
            pick("L4 #1 a-c 40 / L4 #2 d-f 40 / L4 #3 g-i 40 / L5 #10 a-b 100 / L5 #11 d-e 100 / L5 #12 g-h 10 / " + bottom)
                == "size L4 #3 -> L5 with #12")
    }

    @Test func rangeTombstonesGoDownUntilNothingLiesUnderThem() {
        #expect(pick("L0 #5 a-m 1 range / L6 #1 a-f 30 / L6 #2 n-z 10") == "deletions L0 #5 -> L6 with #1")
        #expect(pick("L5 #5 a-m 1 range / L6 #1 a-f 300") == "deletions L5 #5 -> L6 with #1")
        #expect(pick("L6 #5 a-m 1 range / L6 #6 n-z 1") == "bottom L6 #5 -> L6")
    }

    @Test func deletionsWaitForTheSnapshotsThatNeedWhatTheyHide() {
        #expect(pick("L6 #5 a-m 1 range", oldestBoundary: 4) == "nothing")
    }

    @Test func aLevelThatTheStoreIsTooSmallForIsEmptied() {
        #expect(pick("L5 #5 a-m 1 / L6 #1 a-f 30") == "size L5 #5 -> L6 with #1")
    }

    @Test func mostlyDeletedTablesGoDown() {
        #expect(pick("L5 #5 a-m 1 del / L6 #1 a-f 300") == "deletions L5 #5 -> L6 with #1")
    }

    @Test func theDeepestGroupOfL0IsTaken() {
        #expect(pick("L0 #5 m-p 1 / L0 #4 m-p 1 / L0 #3 m-p 1 / L0 #2 m-p 1 / L0 #1 a-c 9") == "levelZero L0 #5 #4 #3 #2 -> L6")
    }

    @Test func aTableWithNothingUnderItMovesToTheLastLevelBeforeOthersAreMerged() {
        #expect(pick("L0 #3 k-l 30 / L0 #2 x-z 20 / L0 #1 x-z 20 / L6 #9 a-j 900") == "levelZero L0 #3 -> L6 move")
    }

    @Test func manySmallTablesOfL0JoinTheirSmallNeighbor() {
        let small = (10..<42).reversed().map { "L0 #\($0) coll\($0)-coll\($0)z 1" }.joined(separator: " / ")
        #expect(pick(small + " / L6 #1 coll0-coll0z 1") == "levelZero L0 #10 -> L6 with #1")
        #expect(pick(small + " / L6 #1 coll0-coll0z 2") == "levelZero L0 #10 -> L6 move")
    }

    @Test func aRangeGoesDownInBoundedSteps() {
        func step(_ text: String) -> String {
            let range = RangeCompaction(smallestKey: Array("c".utf8), largestKey: Array("f".utf8), lsn: 100, fileNumber: 50)
            return describe(range.pick(levels: parse(text), policy: CompactionPolicy()))
        }
        #expect(step("L0 #3 x-z 1 / L0 #2 e-g 1 / L0 #1 g-h 1 / L6 #9 a-k 30") == "range L0 #2 #1 -> L6 with #9")
        #expect(step("L0 #2 a-z 1 / L6 #9 a-k 300 / L6 #10 l-z 300") == "range L0 #2 -> L5")
        #expect(step("L5 #2 a-c 1 / L5 #3 d-e 1 / L5 #4 x-y 1 / L6 #9 a-k 30") == "range L5 #2 #3 -> L6 with #9")
        #expect(step("L6 #60 a-c 30 / L6 #8 d-d 9 / L6 #9 e-e 9 / L6 #10 f-g 30") == "range L6 #8 #9 -> L6")
        #expect(step("L0 #3 x-z 1 / L6 #60 a-k 30 / L6 #9 l-z 30") == "nothing")
    }

    @Test func aBulkLoadStacksSortedRunsAndMergesThemAtOnce() {
        var policy = CompactionPolicy()
        policy.isTiered = true
        func tiered(_ text: String) -> String {
            describe(CompactionPicker.pick(levels: parse(text), oldestBoundary: 0, policy: policy))
        }
        func runs(from top: Int) -> String {
            (top...6).map { "L\($0) #\($0)0 a-m 40 / L\($0) #\($0)1 n-z 40" }.joined(separator: " / ")
        }
        let zero = "L0 #2 a-z 40 / L0 #1 a-z 40 / "
        #expect(tiered(zero + runs(from: 5)) == "levelZero L0 #2 #1 -> L4")
        #expect(tiered(zero + "L6 #9 a-z 10") == "levelZero L0 #2 #1 -> L6 with #9")
        #expect(tiered(runs(from: 2)) == "nothing")
        #expect(tiered(zero + runs(from: 1)) == "size L1 #10 -> L6 with #20 #30 #40 #50 #60")
        #expect(pick(runs(from: 4)) == "size L4 #40 -> L6 with #50 #60")
    }

    @Test func aMultiLevelCompactionTakesAllThatLiesUnderItsTables() {
        let range = RangeCompaction(smallestKey: [], largestKey: nil, lsn: 100, fileNumber: 0)
        let levels = parse("L3 #1 a-b 9 / L3 #2 x-y 9 / L5 #3 b-f 9 / L5 #4 g-h 9 / L6 #5 a-c 9 / L6 #6 e-h 9 / L6 #7 i-z 9")
        let pick = range.pick(levels: levels, policy: CompactionPolicy())
        #expect(describe(pick) == "range L3 #1 -> L6 with #3 #4 #5 #6")
        #expect(describe(pick?.fitted(to: 30 << 20, levels: levels)) == "range L3 #1 -> L5 with #3")
    }

    @Test func depthCountsTablesThatShareAKey() {
        #expect(CompactionPicker.depth(parse("L0 #1 a-c 1 / L0 #2 c-e 1 / L0 #3 f-g 1")[0]) == 2)
        #expect(CompactionPicker.depth([]) == 0)
    }

    private func pick(_ text: String, oldestBoundary: UInt64 = 1000) -> String {
        describe(CompactionPicker.pick(levels: parse(text), oldestBoundary: oldestBoundary, policy: CompactionPolicy()))
    }

    private func describe(_ pick: CompactionPick?) -> String {
        guard let pick else { return "nothing" }
        var words = [pick.reason.rawValue, "L\(pick.inputLevel)"] + pick.inputs.map { "#\($0.number)" }
        words += ["->", "L\(pick.outputLevel)"]
        if !pick.overlapping.isEmpty { words += ["with"] + pick.overlapping.map { "#\($0.number)" } }
        if pick.isMove { words.append("move") }
        return words.joined(separator: " ")
    }

    private func parse(_ text: String) -> [[TableFile]] {
        var levels = [[TableFile]](repeating: [], count: 7)
        for line in text.split(separator: "/") {
            let words = line.split(separator: " ")
            let level = Int(words[0].dropFirst())!
            let keys = words[2].split(separator: "-").map { Array($0.utf8) }
            let flags = words.dropFirst(4)
            levels[level].append(
                TableFile(
                    level: level, number: UInt64(words[1].dropFirst())!, byteCount: UInt64(words[3])! << 20, smallestKey: keys[0],
                    largestKey: keys[1], smallestLSN: 1, largestLSN: UInt64(words[1].dropFirst())!, entryCount: 100,
                    tombstoneCount: flags.contains("del") ? 60 : flags.contains("range") ? 1 : 0,
                    rangeTombstoneCount: flags.contains("range") ? 1 : 0, fileContext: 1, digest: 1))
        }
        return levels
    }
}
