import NexaReplication

/// A rule that a test disables, to check that the simulation detects it.
package enum PlantedReplicationBug: String, CaseIterable, Sendable {
    case acknowledgesBeforeSync = "acknowledge before fsync"
    case comparesLSNOnly = "order by LSN only"
    case commitsOldEpochs = "no EPOCH_START rule"
    case acceptsSkippedRecord = "skipped record accepted"
    case promotesWithoutVotes = "promote without fence"
    case showsBeforeLeader = "shown before the leader's disk has it"
    case showsByOtherEnds = "shown because an earlier leader had as many records"
    case countsNewcomers = "newcomers make leaders"
    case acknowledgesForOthers = "another leadership's position acknowledges"
    case deposesActiveLeaders = "a living leader is deposed"
    case commitsWithOneQuorum = "a change of the voters counts before it is written"
    case changesUnknownMembers = "members change before a quorum knows of it"
    case countsUnprovenVoters = "voters count before they have everything"
    case ignoresStoppedVoters = "check quorum ignores voters that stopped cleanly"
    case trustsRolledBackRecord = "the voters of a rolled-back record are not compared"
    case installsOlderSnapshot = "a repair installs a snapshot that lacks acknowledged records"
    case leadsWhenDamaged = "a damaged node stays the leader"
    case leadsWhenStalled = "a leader with a stalled disk stays"
    case leadsWhenSlow = "a leader with a far slower disk stays"
    case leadsWhenFull = "a leader with a full disk stays"
    case yieldsToEquallySlow = "equally slow disks cause an election"
    case timesWholeFrames = "a timeout covers a whole frame"
    case queuesWithoutBound = "a stalled follower queues records without bound"
    case forgetsReplicas = "a new leader does not announce itself to read replicas"
    case replicasWaitForUpstream = "a read replica waits for its dead upstream"
    case trustsOwnClock = "data expires by one clock"
    case trustsCopies = "an older copy of a directory votes"
    case trustsRenamed = "another member's directory votes"
    case trustsRepaired = "a salvaged log votes"
    case trustsReverted = "a disk that was reverted in place votes"
    case votesBeforeSurvey = "a starting member votes before its peers have responded"
    case trustsClones = "a clone at another address acknowledges"
    case readmitsUnconfirmed = "catching up readmits a copy"
    case keepsStoredAddresses = "stored addresses override edited ones"
    case leadsAlone = "a member starts as a cluster of one"
    case foundsWithMajority = "emptied members found a second cluster"

    /// All rules except the disabled one.
    package var rules: SafetyRules {
        switch self {
        case .acknowledgesBeforeSync: SafetyRules.all.subtracting(.acknowledgesOnlyDurable)
        case .comparesLSNOnly: SafetyRules.all.subtracting(.comparesEpochs)
        case .commitsOldEpochs: SafetyRules.all.subtracting(.commitsFromEpochStart)
        case .acceptsSkippedRecord: SafetyRules.all.subtracting(.checksContinuity)
        case .promotesWithoutVotes: SafetyRules.all.subtracting(.requiresVoteQuorum)
        case .showsBeforeLeader: SafetyRules.all.subtracting(.showsWhatLeadersHave)
        case .showsByOtherEnds: SafetyRules.all.subtracting(.forgetsOtherEnds)
        case .countsNewcomers: SafetyRules.all.subtracting(.countsNoNewcomers)
        case .acknowledgesForOthers: SafetyRules.all.subtracting(.acknowledgesWithinLeadership)
        case .deposesActiveLeaders: SafetyRules.all.subtracting(.sticksToLeader)
        case .commitsWithOneQuorum: SafetyRules.all.subtracting(.needsBothQuorums)
        case .changesUnknownMembers: SafetyRules.all.subtracting(.settlesMembers)
        case .countsUnprovenVoters: SafetyRules.all.subtracting(.provesNewVoters)
        case .ignoresStoppedVoters: SafetyRules.all.subtracting(.countsStoppedVoters)
        case .trustsRolledBackRecord: SafetyRules.all.subtracting(.comparesRecordVoters)
        case .installsOlderSnapshot: SafetyRules.all.subtracting(.installsNoOlderSnapshot)
        case .leadsWhenDamaged: SafetyRules.all.subtracting(.yieldsWhenDamaged)
        case .leadsWhenStalled: SafetyRules.all.subtracting(.yieldsWhenStalled)
        case .leadsWhenSlow: SafetyRules.all.subtracting(.yieldsWhenSlow)
        case .leadsWhenFull: SafetyRules.all.subtracting(.yieldsWhenFull)
        case .yieldsToEquallySlow: SafetyRules.all.subtracting(.comparesDisks)
        case .timesWholeFrames: SafetyRules.all.subtracting(.countsPartialFrames)
        case .queuesWithoutBound: SafetyRules.all.subtracting(.boundsBacklog)
        case .forgetsReplicas: SafetyRules.all.subtracting(.announcesToReplicas)
        case .replicasWaitForUpstream: SafetyRules.all.subtracting(.replicasFindLeader)
        case .trustsOwnClock: SafetyRules.all.subtracting(.boundsClock)
        case .trustsCopies: SafetyRules.all.subtracting(.suspendsCopies)
        case .trustsRenamed: SafetyRules.all.subtracting(.suspendsRenamed)
        case .trustsRepaired: SafetyRules.all.subtracting(.suspendsRepaired)
        case .trustsReverted: SafetyRules.all.subtracting(.suspendsReverted)
        case .votesBeforeSurvey: SafetyRules.all.subtracting(.surveysAtStart)
        case .trustsClones: SafetyRules.all.subtracting(.suspendsMoved)
        case .readmitsUnconfirmed: SafetyRules.all.subtracting(.confirmsReadmission)
        case .keepsStoredAddresses: SafetyRules.all.subtracting(.adoptsEditedAddresses)
        case .leadsAlone: SafetyRules.all.subtracting(.refusesToLeadAlone)
        case .foundsWithMajority: SafetyRules.all.subtracting(.foundsUnanimously)
        }
    }
}
