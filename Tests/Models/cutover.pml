/* The cutover of one database from a source cluster to a target cluster.
 *
 * Each cluster is a replicated log. Its leader decides on the state at the tail, and a failover
 * drops any uncommitted suffix. Others learn only committed states, and may act on them arbitrarily
 * late. A directory takes no part in any decision, so the model has none.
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
#ifndef BUG
#define BUG NONE
#endif

#define WRITES 2
#define MOVES 2
#define FENCES 2
#define FAILOVERS 2
#define TAIL 2

mtype = { Owner, Moving, Fenced, Released, Absent, Importing };

/* The state after a record. `writes` counts the database's writes, and stands for an LSN. */
typedef Record { mtype phase; byte move; byte writes };
/* at[0] is committed, and at[length] is the tail. */
typedef Log { Record at[TAIL + 1]; byte length };

Log source, target;
byte moves, fences, failovers, admitted;
/* The moves whose abort the source has committed, as bits. */
byte aborted;

#define tip(log) log.at[log.length]
#define committed(log) log.at[0]
#define hasRoom(log) (log.length < TAIL)
#define takesWrites(state) (state.phase == Owner || state.phase == Moving)
#define is(state, p, m) (state.phase == p && state.move == m)

#define set(state, p, m, w) state.phase = p; state.move = m; state.writes = w

#define oneOwnerAtMost assert(!(takesWrites(tip(source)) && tip(target).phase == Owner))

#define append(log, p, m, w) \
    set(log.at[log.length + 1], p, m, w); \
    log.length++; \
    oneOwnerAtMost; \
    assert(tip(target).phase != Owner || tip(target).writes == committed(source).writes)

#define truncate(log) set(tip(log), 0, 0, 0); log.length--

#define commit(log) \
    set(log.at[0], log.at[1].phase, log.at[1].move, log.at[1].writes); \
    set(log.at[1], log.at[2].phase, log.at[2].move, log.at[2].writes); \
    truncate(log)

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
    :: d_step { admitted < WRITES && takesWrites(tip(source)); admitted++ };
        d_step {
            hasRoom(source);
            if
            :: takesWrites(tip(source)) || BUG == CHECK_AT_ADMISSION ->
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

/* On the source's leader. */
proctype courier() {
end:
    do
    :: d_step {
        BUG != ONLY_MOVER_FINISHES && released && hasRoom(target) && is(tip(target), Importing, tip(source).move);
        append(target, Owner, tip(target).move, tip(target).writes)
    }
    od
}

/* Takes any step that its knowledge allows, in any order, or dies. So two of them cover a resumed
 * move, and a paused mover that wakes beside its successor. */
proctype mover() {
    /* What it has learnt: the move, a committed position of the source, and that of a fence. */
    byte move, position, fence = 255;
    bool isCopied;
    do
    :: d_step {
        moves < MOVES && hasRoom(source) && tip(source).phase == Owner;
        moves++;
        append(source, Moving, moves, tip(source).writes)
    }
    :: d_step {
        committed(source).move > 0 && (move != committed(source).move || position != committed(source).writes);
        move = committed(source).move; position = committed(source).writes; fence = 255; isCopied = false
    }
    :: d_step { move > 0 && hasRoom(target) && tip(target).phase == Absent && tip(target).move < move; append(target, Importing, move, 0) }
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
        append(source, Released, move, tip(source).writes)
    }
    :: d_step {
        released && hasRoom(target) && is(tip(target), Importing, tip(source).move);
        append(target, Owner, tip(target).move, tip(target).writes)
    }
    :: d_step {
        hasRoom(source) && (is(tip(source), Moving, move) || is(tip(source), Fenced, move));
        append(source, Owner, 0, tip(source).writes)
    }
    :: d_step {
        hasRoom(target) && tip(target).phase == Importing && (aborted >> tip(target).move & 1 || BUG == TARGET_GIVES_UP);
        append(target, Absent, tip(target).move, 0)
    }
    :: d_step { move = 0; position = 0; fence = 0; isCopied = false }; break
    od
}

init {
    atomic {
        committed(source).phase = Owner;
        committed(target).phase = Absent;
        run replication(); run writer(); run deadline(); run courier(); run mover(); run mover()
    };
    timeout;
    assert(takesWrites(committed(source)) != (committed(target).phase == Owner))
}
