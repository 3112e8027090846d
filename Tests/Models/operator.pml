/* The part of cutover.pml for -DOPERATOR: disasters, the directory, and the commands of
 * docs/operating/recovering-moves.md. Recovery.swift, Succession.swift and DirectoryRule.swift implement it.
 *
 * Checked, with and without a directory:
 *   - Two clusters never serve at once. With a directory that holds unless a decision has read an entry
 *     older than the newest owner; without one, unless a cluster has gone back or come back.
 *   - The last copy is never deleted.
 *   - When nothing more can happen, one owner serves and no move is left over, or the name is free
 *     because no running cluster had a copy. After a single disaster the owner has the newest data.
 *
 * A command reads both clusters and acts in one step. The simulator interleaves those, too.
 */

#define TROUBLES 2

/* The directory's entry. */
bool namesTarget;
byte listed;
/* Whether it is a restored one that no cluster has replaced yet. */
bool isEntryOld;

#define isQuiet (source.length == 0 && target.length == 0)
#define isMember(log) (!log.isLost && tip(log).phase != Absent)
#define isOwner(log) (takesWrites(tip(log)) || tip(log).phase == Fenced)
#define max(a, b) (a > b -> a : b)
#define known(log) (isMember(log) -> tip(log).generation : 0)
#define noteRead(other) wasMisled = wasMisled || (hasDirectory && (isEntryOld || other.taken > listed + 1))

/* ---- Disasters */

inline start(log) {
    log.isLost = false;
    log.confirmed = (BUG == SERVE_BEFORE_CHECK && hasDirectory -> tip(log).generation + 1 : 0);
    oneOwnerAtMost
}

inline strike(log) {
    do
    :: log.length > 0 -> truncate(log)
    :: else -> break
    od;
    disasters++
}

inline restore(log, isSource) {
    strike(log);
    assign(committed(log), backup);
    wasRestored = true;
    aborted = (isSource -> 0 : aborted);
    isAhead = tip(target).phase == Importing && tip(target).writes > tip(source).writes && (tip(source).rank > 0 || isSource);
    start(log)
}

#define forgetBackup set(backup, 0, 0, 0, 0, 0); backedUp = 0

/* A cluster is lost and may come back, or it is restored from a backup of any earlier step, or etcd
 * goes back to its first entry. At any step the troubles end. */
proctype troubles() {
    Record backup;
    /* 1 for the source, 2 for the target. */
    byte backedUp, count;
    do
    :: d_step { count < TROUBLES && backedUp == 0; assign(backup, committed(source)); backedUp = 1 }
    :: d_step { count < TROUBLES && backedUp == 0; assign(backup, committed(target)); backedUp = 2 }
    :: d_step { count < TROUBLES && backedUp == 1; count++; restore(source, true); forgetBackup }
    :: d_step { count < TROUBLES && backedUp == 2; count++; restore(target, false); forgetBackup }
    :: d_step { count < TROUBLES && !source.isLost && !target.isLost; count++; strike(source); source.isLost = true }
    :: d_step { count < TROUBLES && !source.isLost && !target.isLost; count++; strike(target); target.isLost = true }
    :: d_step { source.isLost; hasDiverged = true; start(source) }
    :: d_step { target.isLost; hasDiverged = true; start(target) }
    :: d_step { count < TROUBLES && (namesTarget || listed > 0); count++; namesTarget = false; listed = 0; isEntryOld = true }
    :: d_step { forgetBackup; count = 0 }; break
    od
}

/* ---- The directory */

#define isListed(log, isTarget) (namesTarget == isTarget && listed == tip(log).generation)
#define isContested(log, isTarget) (hasDirectory && listed >= tip(log).generation && !isListed(log, isTarget))

/* It stops serving and redirects. A former owner or an import keeps its copy. */
#define yield(log, least) \
    put(log, Released, 0, tip(log).writes, \
        (tip(log).phase == Released -> least : max(least, tip(log).generation + 1)), \
        (tip(log).phase == Released || tip(log).rank == 0 -> tip(log).rank : rankOf(tip(log).generation, ABANDONED)))

/* A round of a leader's upkeep, if it changes anything. */
#define compare(log, other, isTarget) \
    :: d_step { \
        hasDirectory && !log.isLost && isOwner(log) && !(isListed(log, isTarget) && isAdmitted(log)) && \
            (!isContested(log, isTarget) || (BUG == LOWER_ENTRY && !isAdmitted(log))); \
        if \
        :: !isAdmitted(log) -> noteRead(other) \
        :: else \
        fi; \
        isEntryOld = isEntryOld && other.taken > tip(log).generation; \
        namesTarget = isTarget; listed = tip(log).generation; log.confirmed = listed + 1; \
        oneOwnerAtMost \
    } \
    :: d_step { hasRoom(log) && isOwner(log) && isContested(log, isTarget) && log.confirmed > 0; log.confirmed = 0 } \
    :: d_step { \
        hasDirectory && hasRoom(log) && isOwner(log) && namesTarget != isTarget && listed > tip(log).generation; \
        yield(log, listed) \
    }

proctype directory() {
end:
    do
    compare(source, target, false)
    compare(target, source, true)
    od
}

/* ---- The commands */

#define trustsImport (isAhead && BUG != TRUST_RESTORED_SOURCE)
/* An import beyond its restored source is newer than what that serves. */
#define rank(log) \
    (!isMember(log) -> 0 : tip(log).rank + (tip(log).phase == Importing && trustsImport && isMember(source) -> 2 : 0))
#define horizon max(max(known(source), known(target)), (hasDirectory -> listed : 0))
#define mayRecover (isQuiet && !(isAdoptable && !source.isLost))

#define isUndisputed(own, other, isTarget) \
    (tip(own).phase == Owner && tip(own).generation == horizon && !isContested(own, isTarget) && \
        (!isMember(other) || tip(other).phase == Released || tip(other).generation < tip(own).generation || \
            (tip(other).phase == Importing && aborted >> tip(other).move & 1)))

#define mustYield(own, other) \
    (!other.isLost && (isMember(other) || tip(own).phase != Owner) && \
        !(tip(other).phase == Released && tip(other).generation == horizon))

/* One step of --recover, if `own` has the newest copy. Every lost cluster has been declared so. */
#define recover(own, other, isTarget) \
    :: d_step { \
        mayRecover && rank(own) > 0 && rank(own) >= rank(other) && \
            !(isUndisputed(own, other, isTarget) && \
                (!isMember(other) || tip(other).phase == Released || (BUG == LEAVE_IMPORT && tip(other).phase == Importing))); \
        noteRead(other); \
        next = horizon; \
        if \
        :: tip(own).phase == Moving || tip(own).phase == Fenced -> append(own, Owner, 0, tip(own).writes) \
        :: isUndisputed(own, other, isTarget) && tip(other).generation == next -> discard(other, own, Absent, tip(other).move) \
        :: isUndisputed(own, other, isTarget) || (mustYield(own, other) && BUG != REINSTATE_FIRST) -> yield(other, next) \
        :: else -> \
            next = max(next, tip(own).generation + (tip(own).phase == Importing)) + (BUG != REUSE_GENERATION); \
            assert(next < 8 && (wasMisled || wasRestored || next + 1 > other.taken)); \
            put(own, Owner, 0, tip(own).writes, next, rankOf(next, SERVED)) \
        fi; \
        next = 0 \
    } \
    :: d_step { mayRecover && isMember(own) && rank(own) == 0 && rank(other) == 0; discard(own, other, Absent, 0) }

proctype commands() {
    byte next;
end:
    do
    recover(source, target, false)
    recover(target, source, true)
    /* The source learns that the target has adopted the database. */
    :: d_step { isQuiet && !source.isLost && tip(source).phase == Released && tip(source).move > 0 && tip(target).phase == Owner;
        append(source, Released, 0, tip(source).writes)
    }
    /* --drop-copy. Only an adopted target descends from the final copy of the source. */
    :: d_step {
        isQuiet && !source.isLost && is(tip(source), Released, 0) && tip(source).rank == rankOf(0, FINAL) &&
            (BUG == DROP_WITHOUT_ASKING || (!target.isLost && tip(target).phase == Owner && tip(target).move > 0));
        discard(source, target, Released, 0)
    }
    /* The writer's last write may go to the target. */
    :: d_step {
        admitted < WRITES && hasRoom(target) && serves(target);
        admitted++;
        hasDiverged = hasDiverged || wasRestored;
        append(target, Owner, tip(target).move, tip(target).writes + 1)
    }
    od
}

inline startOperator() {
    if
    :: hasDirectory = true; source.confirmed = 1; source.taken = 1; run directory()
    :: skip
    fi;
    run troubles(); run commands()
}

#define isSettled(own, other) \
    (serves(own) && tip(own).phase == Owner && (!isMember(other) || tip(other).phase == Released) && \
        (other.isLost || tip(other).writes <= tip(own).writes || hasDiverged || disasters > 1))

inline checkOutcome() {
    assert(isSettled(source, target) || isSettled(target, source) || (!isMember(source) && !isMember(target)))
}
