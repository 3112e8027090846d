/* The cutover of one database from a source cluster to a target cluster.
 *
 * Each cluster is a replicated log. Its leader decides on the state at the tail, and a failover
 * drops any uncommitted suffix. Others learn only committed states, and may act on them arbitrarily
 * late.
 *
 *     source   Owner -> Moving <-> Fenced -> Released      an abort leads back to Owner
 *     target   Absent <-> Importing -> Owner
 *
 * The source's log decides the outcome of a move. The target follows only on evidence of a committed
 * outcome. A mover carries it, and the source's leader also carries a release, so no mover has to
 * survive. Sources/Documents/NexaDocuments/Placement/Cutover.swift implements the transitions.
 *
 * Checked: never two owners; the new owner has every committed write; and when nothing more can
 * happen, there is an owner. -DBUG=NAME plants one of the bugs below.
 *
 * -DOPERATOR adds a directory, and an operator who loses or restores either cluster or etcd at any
 * step and follows the manual: see operator.pml. The other bounds are smaller then.
 */

#define NONE 0
#define CHECK_AT_ADMISSION 1      /* ownership is not checked again where the LSN is assigned */
#define RELEASE_BEFORE_MAJORITY 2 /* only the target's leader has the last writes */
#define TRUST_UNCOMMITTED 3       /* a release is reported before a majority has it */
#define RELEASE_ANY_FENCE 4       /* a release does not name its fence */
#define UNFENCE_COMMITTED 5       /* the deadline looks at the committed state, not at the tail */
#define TARGET_GIVES_UP 6         /* the target discards its copy without the source's abort */
#define NO_DEADLINE 7             /* only a mover unfences */
#define ONLY_MOVER_FINISHES 8     /* the source does not deliver its release */
#define DROP_WITHOUT_ASKING 9     /* operator: --drop-copy believes the source's own log */
#define SERVE_BEFORE_CHECK 10     /* operator: a cluster that starts does not ask the directory */
#define REINSTATE_FIRST 11        /* operator: a copy is reinstated before its rival has yielded */
#define REUSE_GENERATION 12       /* operator: a reinstated copy takes the generation of the lost owner */
#define TRUST_RESTORED_SOURCE 13  /* operator: an import is not compared with its source's WAL */
#define LEAVE_IMPORT 14           /* operator: only a mover discards an import */
#define LOWER_ENTRY 15            /* operator: a restored cluster overwrites a later entry */
#ifndef BUG
#define BUG NONE
#endif

#define WRITES 2
#define TAIL 2
#ifdef OPERATOR
#define MOVES 1
#define FENCES 1
#define FAILOVERS 0
#else
#define MOVES 2
#define FENCES 2
#define FAILOVERS 2
#endif

mtype = { Owner, Moving, Fenced, Released, Absent, Importing };

/* How new a whole copy is: its generation, and then its kind. 0 stands for none. */
#define ABANDONED 1
#define IMPORTED 2
#define SERVED 3
#define FINAL 5
#define rankOf(generation, kind) (8 * (generation) + kind)

/* The state after a record. `writes` counts the database's writes, and stands for an LSN. */
typedef Record { mtype phase; byte move; byte writes; byte generation; byte rank };
/* at[0] is committed, and at[length] is the tail. `confirmed` is the generation that the directory has
 * confirmed since the start, and `taken` the greatest that was ever owned, each plus one. */
typedef Log { Record at[TAIL + 1]; byte length; bool isLost; byte confirmed; byte taken };

Log source, target;
byte moves, fences, failovers, admitted;
/* The moves whose abort the source has committed, as bits. */
byte aborted;
/* Losses and restores of clusters. Each ends the movers. */
byte disasters;
bool hasDirectory;
/* The import has writes that its restored source lacks. */
bool isAhead;
/* A decision has read an entry older than the newest owner, which the proof assumes away. */
bool wasMisled;
/* A lost cluster has come back, or a restored one has taken writes: no copy need be the newest. */
bool hasDiverged, wasRestored;

#define tip(log) log.at[log.length]
#define committed(log) log.at[0]
#define hasRoom(log) (log.length < TAIL && !log.isLost)
#define takesWrites(state) (state.phase == Owner || state.phase == Moving)
#define is(state, p, m) (state.phase == p && state.move == m)

#define isAdmitted(log) (!log.isLost && (!hasDirectory || log.confirmed == tip(log).generation + 1))
#define serves(log) (takesWrites(tip(log)) && isAdmitted(log))

#define set(state, p, m, w, g, r) state.phase = p; state.move = m; state.writes = w; state.generation = g; state.rank = r
#define assign(state, from) set(state, from.phase, from.move, from.writes, from.generation, from.rank)

#define oneOwnerAtMost \
    assert(disasters > 0 || !(takesWrites(tip(source)) && tip(target).phase == Owner)); \
    assert(!(serves(source) && serves(target)) || (hasDirectory -> wasMisled : wasRestored || hasDiverged))

#define put(log, p, m, w, g, r) \
    set(log.at[log.length + 1], p, m, w, g, r); \
    log.length++; \
    log.taken = (hasDirectory && tip(log).phase == Owner && tip(log).generation >= log.taken -> tip(log).generation + 1 : log.taken); \
    oneOwnerAtMost; \
    assert(disasters > 0 || tip(target).phase != Owner || tip(target).writes >= committed(source).writes)

#define append(log, p, m, w) put(log, p, m, w, tip(log).generation, tip(log).rank)

/* The last whole copy is never deleted, and neither is the last one of a write while that is defined. */
#define discard(log, other, p, m) \
    assert(tip(log).rank == 0 || tip(other).rank > 0); \
    assert(tip(log).rank == 0 || tip(other).writes >= tip(log).writes || hasDiverged || disasters > 1); \
    put(log, p, m, 0, (p == Absent -> 0 : tip(log).generation), 0)

#define truncate(log) set(tip(log), 0, 0, 0, 0, 0); log.length--

#define commit(log) assign(log.at[0], log.at[1]); assign(log.at[1], log.at[2]); truncate(log)

/* A failover is not bound to happen, so it only competes with a commit. */
proctype replication() {
end:
    do
    :: d_step {
        source.length > 0;
        if
        :: source.at[1].phase == Owner && committed(source).move > 0 -> aborted = aborted | 1 << committed(source).move
        :: else
        fi;
        commit(source)
    }
    :: d_step { target.length > 0; commit(target) }
    :: d_step {
        source.length > 0 && failovers < FAILOVERS;
        failovers++;
        truncate(source);
        oneOwnerAtMost
    }
    :: d_step { target.length > 0 && failovers < FAILOVERS; failovers++; truncate(target) }
    od
}

proctype writer() {
end:
    do
    :: d_step { admitted < WRITES && serves(source); admitted++ };
endLost:
        d_step {
            hasRoom(source);
            if
            :: serves(source) || BUG == CHECK_AT_ADMISSION ->
                hasDiverged = hasDiverged || wasRestored;
                append(source, tip(source).phase, tip(source).move, tip(source).writes + 1)
            :: else
            fi
        }
    od
}

/* On the source's leader. */
proctype deadline() {
end:
    do
    :: d_step {
        BUG != NO_DEADLINE && hasRoom(source) && tip(source).phase != Moving && tip(source).phase != Owner &&
            (BUG == UNFENCE_COMMITTED -> committed(source).phase : tip(source).phase) == Fenced;
        append(source, Moving, tip(source).move, tip(source).writes)
    }
    od
}

#define released (BUG == TRUST_UNCOMMITTED -> tip(source).phase == Released : committed(source).phase == Released)

/* A restored target has the secret only if it is as it was at the release. */
#define isAdoptable \
    (released && hasRoom(target) && is(tip(target), Importing, tip(source).move) && \
        (disasters == 0 || tip(target).writes == tip(source).writes))
#define adopt put(target, Owner, tip(target).move, tip(target).writes, 1, rankOf(1, SERVED))

/* On the source's leader. */
proctype courier() {
end:
    do
    :: d_step { BUG != ONLY_MOVER_FINISHES && !source.isLost && isAdoptable; adopt }
    od
}

/* Takes any step that its knowledge allows, in any order, or dies. So two of them cover a resumed
 * move, and a paused mover that wakes beside its successor. */
proctype mover() provided (disasters == 0) {
    /* What it has learnt: the move, a committed position of the source, and that of a fence. */
    byte move, position, fence = 255;
    bool isCopied;
end:
    do
    :: d_step {
        moves < MOVES && hasRoom(source) && tip(source).phase == Owner && tip(source).generation == 0 && isAdmitted(source);
        moves++;
        append(source, Moving, moves, tip(source).writes)
    }
    :: d_step {
        committed(source).move > 0 && (move != committed(source).move || position != committed(source).writes);
        move = committed(source).move; position = committed(source).writes; fence = 255; isCopied = false
    }
    :: d_step {
        move > 0 && hasRoom(target) && tip(target).phase == Absent && tip(target).move < move;
        put(target, Importing, move, 0, 0, rankOf(0, IMPORTED))
    }
    :: d_step {
        hasRoom(target) && is(tip(target), Importing, move) && tip(target).writes < position;
        append(target, Importing, move, position)
    }
    :: d_step {
        fences < FENCES && hasRoom(source) && is(tip(source), Moving, move);
        fences++;
        append(source, Fenced, move, tip(source).writes)
    }
    :: d_step { fence == 255 && is(committed(source), Fenced, move) && position == committed(source).writes; fence = position }
    :: d_step {
        !isCopied &&
            (BUG == RELEASE_BEFORE_MAJORITY -> is(tip(target), Importing, move) && tip(target).writes == fence :
                is(committed(target), Importing, move) && committed(target).writes == fence);
        isCopied = true
    }
    :: d_step {
        isCopied && hasRoom(source) && is(tip(source), Fenced, move) && (tip(source).writes == fence || BUG == RELEASE_ANY_FENCE);
        put(source, Released, move, tip(source).writes, 1, rankOf(0, FINAL))
    }
    :: d_step { isAdoptable; adopt }
    :: d_step {
        hasRoom(source) && (is(tip(source), Moving, move) || is(tip(source), Fenced, move));
        append(source, Owner, 0, tip(source).writes)
    }
    :: d_step {
        hasRoom(target) && tip(target).phase == Importing && (aborted >> tip(target).move & 1 || BUG == TARGET_GIVES_UP);
        discard(target, source, Absent, tip(target).move)
    }
    :: d_step { move = 0; position = 0; fence = 0; isCopied = false }; break
    od
}

#ifdef OPERATOR
#include "operator.pml"
#endif

init {
    atomic {
        set(committed(source), Owner, 0, 0, 0, rankOf(0, SERVED));
        committed(target).phase = Absent;
        run replication(); run writer(); run deadline(); run courier(); run mover();
#ifdef OPERATOR
        startOperator()
    };
    timeout;
    checkOutcome()
#else
        run mover()
    };
    timeout;
    assert(takesWrites(committed(source)) != (committed(target).phase == Owner))
#endif
}
