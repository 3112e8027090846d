package nexadb

import (
	"context"
	"math/rand"
	"strings"
	"time"
)

const (
	redirectsMax = 40
	// attemptTimeMin is the least time for a retry, whose timeout would hide the last error.
	attemptTimeMin = 20 * time.Millisecond
)

// progress is what the attempts of a request have established.
type progress struct {
	attempts  int
	redirects int       // attempts that reached the wrong node, and count against no other limit
	isSent    bool      // the latest attempt was handed to a connection
	askedNode string    // the address to which the latest attempt went
	isInDoubt bool      // an attempt of this write may have been applied
	sentAt    time.Time // of the first such attempt
	after     position  // that the latest attempt required
	// isLossHarmless is set if that position was rolled back, and there is no write to report.
	isLossHarmless bool
	moves          int    // the redirects to another cluster
	moved          *Error // the latest of them
}

// run calls attempt with a connection to a suitable node until it succeeds or may not be retried.
func (r *request) run(ctx context.Context, attempt func(*conn) error) error {
	if r.tx != nil {
		return r.tx.run(ctx, r, attempt)
	} else if r.err != nil {
		return r.err
	}
	err := r.leaveStreamQueue(r.retry(ctx, attempt))
	if e := asError(err); r.moves > 1 && e.Kind == ErrTimeout && e.Details == nil {
		// The redirects went in a circle. The error matches ErrTimeout too.
		return r.moved.because(err)
	}
	return err
}

func (r *request) retry(ctx context.Context, attempt func(*conn) error) error {
	client := r.client
	if err := client.enter(); err != nil {
		return r.outcome(err)
	}
	defer client.leave()
	if r.deadline.IsZero() {
		r.deadline = client.deadline(ctx)
	}
	if r.opID == nil && r.spec.isWrite && client.config.RetryWrites && r.spec.has("op_id") {
		r.opID = client.opIDs.next()
	}
	// Later attempts leave this cluster only if it says so: no other knows the op_id.
	if client.router.hasRoutes.Load() && r.moves == 0 && r.isRouted() {
		r.topology = client.router.ownerOf(r.databaseName())
	}
	for {
		if r.spec.isWrite {
			if err := r.topology.session.throttle(ctx, r.deadline); err != nil {
				return r.outcome(err)
			}
		}
		c, err := r.topology.acquire(ctx, r.deadline, r.preference, r.node)
		if err != nil && r.unreachable(asError(err)) {
			continue
		} else if err != nil {
			return r.outcome(err)
		} else if r.isInDoubt && !r.command.isIdempotent() && !r.isDeduplicated(c.info) {
			return r.outcome(newError(ErrConnection, "the node would not recognize a retry"))
		} else if err := r.checkDestination(ctx, c.info); err != nil {
			return err
		}
		if r.place != nil || r.command == commandBegin {
			c = r.topology.leastLoadedBeside(c)
		}
		r.attempts++
		r.isSent, r.after, r.askedNode = false, position{}, c.node.address
		if err = attempt(c); err == nil || err == errNoDocument {
			return err
		}
		if e := asError(err); isStreamLimit(e) {
			r.attempts--
			if r.place == nil {
				r.place = c.streamQueue.join(e)
			}
			if err := r.place.wait(ctx, r.deadline, func() { r.topology.overflow(c.node) }); err != nil {
				return r.outcome(err)
			}
			continue
		} else if e.Kind == ErrMoved {
			delay, err := r.redirect(e)
			if err == nil {
				err = pause(ctx, r.deadline, delay, client.topology.ctx.Done())
			}
			if err != nil {
				return r.outcome(err)
			}
			continue
		}
		r.observe(c, asError(err))
		delay, ok := r.retryDelay(asError(err), client.config, c.info)
		if !ok || !hasTime(r.deadline, delay) {
			return r.outcome(err)
		} else if err := pause(ctx, r.deadline, delay, client.topology.ctx.Done()); err != nil {
			return r.outcome(err)
		}
	}
}

func hasTime(deadline time.Time, delay time.Duration) bool {
	return deadline.IsZero() || time.Until(deadline) > delay+attemptTimeMin
}

// observe records what a failed attempt says about the request, the node and the session.
func (r *request) observe(c *conn, e *Error) {
	if r.spec.isWrite && r.isSent && (e.Details == nil || needsFailover(e, c.info)) {
		r.isInDoubt = true
	}
	if e.Details == nil {
		return
	}
	if e.Code == "TOKEN_LOST" {
		r.isLossHarmless = r.after != (position{}) && !r.topology.session.forget(r.after)
	} else if e.Code == "STALE_READ" || needsFailover(e, c.info) {
		r.preference = Primary
	}
	r.topology.observe(c, e)
}

// retryDelay decides whether a failed attempt is retried, and after which pause. The rules are
// those of all official clients: see "Failover" in clients/conformance/README.md.
func (r *request) retryDelay(e *Error, config *Config, info *nodeInfo) (time.Duration, bool) {
	tries := r.attempts - r.redirects
	mayResend := config.RetryReads
	if r.spec.isWrite {
		mayResend = r.isDeduplicated(info) || config.RetryWrites && r.command.isIdempotent()
	}
	short := backoff(r.attempts, 10*time.Millisecond, 250*time.Millisecond)
	switch {
	case e.Kind == ErrConnection && !r.isSent, e.Code == "NOT_LEADER", e.Code == "SHUTTING_DOWN",
		e.Code == "UNAUTHENTICATED" && config.hasCredentials():
		r.redirects++
		return short, r.redirects <= redirectsMax
	case e.Kind == ErrConnection:
		return short, mayResend && (tries < 2 || tries < 4 && (r.spec.isWrite || !info.isSingle()))
	case e.Code == "OVERLOADED":
		return retryAfter(e) + backoff(tries, 50*time.Millisecond, 2*time.Second), tries <= 3
	case e.Code == "STALE_READ" && tries == 1, e.Code == "TOKEN_LOST" && r.isLossHarmless && tries < 4:
		return 0, true
	case isDeposed(e):
		// Server selection does the waiting.
		return 0, mayResend && tries <= 5
	case needsFailover(e, info):
		delay := backoff(tries, 250*time.Millisecond, 1500*time.Millisecond)
		return delay, mayResend && (tries <= 3 || tries <= 5 && e.Code == "CORRUPTION")
	}
	return 0, false
}

// isDeduplicated reports whether a node would recognize a retry of this write. It trusts half of
// the node's window, and reads the wall clock too, which continues while the machine sleeps.
func (r *request) isDeduplicated(info *nodeInfo) bool {
	window := time.Duration(info.OpIDWindowSeconds * float64(time.Second) / 2)
	return r.opID != nil &&
		(window <= 0 || time.Since(r.sentAt) < window && time.Since(r.sentAt.Round(0)) < window)
}

// outcome returns the error for the application. If an attempt may have been applied, an error
// that speaks only of a later attempt says nothing about the write.
func (r *request) outcome(err error) error {
	e := asError(err)
	if !r.isInDoubt {
		return err
	}
	switch e.Code {
	case "NOT_LEADER", "SHUTTING_DOWN", "OVERLOADED", "UNAUTHENTICATED", "FORBIDDEN", "READ_ONLY",
		"TIMEOUT", "CANCELLED", "CORRUPTION", "MOVED":
	default:
		if e.Details != nil {
			return err
		}
	}
	return unknownOutcome(err)
}

// isDeposed reports whether a leader lost its role while a write waited for its write concern.
func isDeposed(e *Error) bool {
	return e.Code == "WRITE_CONCERN_TIMEOUT" && strings.Contains(e.Message, "leadership changed")
}

// needsFailover reports whether the error is the fault of one member, which the next leader lacks.
func needsFailover(e *Error, info *nodeInfo) bool {
	return isDeposed(e) || !info.isSingle() && (e.Code == "CORRUPTION" || e.Code == "STALE_READ")
}

// retryAfter returns the pause that an overloaded node asked for, up to a minute.
func retryAfter(err error) time.Duration {
	ms, _ := asError(err).Details["retry_after_ms"].(int64)
	if ms < 0 || ms > 60_000 {
		return time.Minute
	}
	return time.Duration(ms) * time.Millisecond
}

// backoff returns an exponential pause, of which the second half is random. The clock adds to the
// jitter, because before Go 1.20 all processes draw the same numbers.
func backoff(attempt int, base, limit time.Duration) time.Duration {
	for ; attempt > 1 && base < limit; attempt-- {
		base *= 2
	}
	if base > limit {
		base = limit
	}
	return base/2 + time.Duration(uint64(rand.Int63()^time.Now().UnixNano())%uint64(base/2))
}
