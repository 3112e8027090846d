package nexadb

import (
	"context"
	"errors"
	"fmt"

	"nexadb.example/nexadb/internal/codec"
)

// The kinds of errors. Test for them with errors.Is.
var (
	// ErrNotFound means that no document has the key or matches the filter.
	ErrNotFound = errors.New("not found")
	// ErrUnknownOutcome means that a write may or may not have been applied. If a timeout or a
	// cancellation caused it, the error also matches context.DeadlineExceeded or context.Canceled.
	ErrUnknownOutcome = errors.New("unknown outcome")
	// ErrIncompleteWrite means that some documents of a write were changed and others were not.
	// The result that accompanies the error has the progress.
	ErrIncompleteWrite = errors.New("incomplete write")
	// ErrDecode means that a document does not fit its Go type. A write was still applied.
	ErrDecode = errors.New("cannot decode")
	// ErrValidation means that the client or the node rejected an argument.
	ErrValidation = errors.New("invalid request")
	// ErrConfig means that a connection string or a Config is invalid.
	ErrConfig = errors.New("invalid configuration")
	// ErrConnection means that a connection was lost, and the operation changed nothing.
	ErrConnection = errors.New("connection lost")
	// ErrServerSelection means that no suitable node was found in time.
	ErrServerSelection = errors.New("no suitable node")
	// ErrProtocol means that the peer violated the protocol.
	ErrProtocol = errors.New("protocol violation")
	// ErrTimeout means that the operation ran out of time. It matches context.DeadlineExceeded.
	ErrTimeout = errors.New("timeout")
	// ErrCanceled means that the context was canceled, or that the operation was killed.
	ErrCanceled = errors.New("canceled")
	// ErrQueueFull means that Config.MaxQueue operations are already in progress.
	ErrQueueFull = errors.New("queue full")
	// ErrClosed means that the client, transaction, cursor or change stream has been closed.
	ErrClosed = errors.New("closed")

	ErrAuthentication      = errors.New("authentication failed") // UNAUTHENTICATED
	ErrPermission          = errors.New("permission denied")     // FORBIDDEN
	ErrDuplicateKey        = errors.New("duplicate key")         // DUPLICATE
	ErrConflict            = errors.New("conflict")              // CONFLICT
	ErrNotLeader           = errors.New("not the leader")        // NOT_LEADER
	ErrMoved               = errors.New("database moved")        // MOVED
	ErrStaleRead           = errors.New("stale read")            // STALE_READ, TOKEN_LOST
	ErrOverloaded          = errors.New("overloaded")            // OVERLOADED
	ErrTooLarge            = errors.New("too large")             // TOO_LARGE, RESULT_TOO_LARGE
	ErrWriteConcern        = errors.New("write concern not met") // WRITE_CONCERN_TIMEOUT
	ErrReadOnly            = errors.New("read-only")             // READ_ONLY, STORAGE_FAILED
	ErrHistoryLost         = errors.New("history lost")          // HISTORY_LOST
	ErrChannelFenced       = errors.New("channel fenced")        // CHANNEL_FENCED
	ErrChannelGap          = errors.New("channel gap")           // CHANNEL_GAP
	ErrTransactionConflict = errors.New("transaction conflict")  // TRANSACTION_CONFLICT
	ErrTransactionLost     = errors.New("transaction lost")      // TRANSACTION_LOST
	ErrTransactionAborted  = errors.New("transaction aborted")   // TRANSACTION_ABORTED
	ErrTransactionTimeout  = errors.New("transaction timeout")   // TRANSACTION_TIMEOUT
	ErrTransactionTooLarge = errors.New("transaction too large") // TRANSACTION_TOO_LARGE
	ErrServer              = errors.New("server error")          // any other code
)

var kindByCode = map[string]error{
	"BAD_REQUEST": ErrValidation, "BAD_FILTER": ErrValidation, "BAD_UPDATE": ErrValidation,
	"BAD_PAYLOAD": ErrValidation, "TIMEOUT": ErrTimeout, "CANCELLED": ErrCanceled,
	"UNAUTHENTICATED": ErrAuthentication, "FORBIDDEN": ErrPermission, "DUPLICATE": ErrDuplicateKey,
	"CONFLICT": ErrConflict, "NOT_LEADER": ErrNotLeader, "OVERLOADED": ErrOverloaded,
	"STALE_READ": ErrStaleRead, "TOKEN_LOST": ErrStaleRead, "HISTORY_LOST": ErrHistoryLost,
	"TOO_LARGE": ErrTooLarge, "RESULT_TOO_LARGE": ErrTooLarge,
	"READ_ONLY": ErrReadOnly, "STORAGE_FAILED": ErrReadOnly, "WRITE_CONCERN_TIMEOUT": ErrWriteConcern,
	"CHANNEL_FENCED": ErrChannelFenced, "CHANNEL_GAP": ErrChannelGap,
	"TRANSACTION_CONFLICT": ErrTransactionConflict, "TRANSACTION_LOST": ErrTransactionLost,
	"TRANSACTION_ABORTED": ErrTransactionAborted, "TRANSACTION_TIMEOUT": ErrTransactionTimeout,
	"TRANSACTION_TOO_LARGE": ErrTransactionTooLarge, "MOVED": ErrMoved,
}

// Error is the type of all errors of this package. Use errors.As to get the code and details.
type Error struct {
	Kind    error  // one of the Err variables
	Code    string // the error code of the protocol, if there is one
	Message string
	Details M // the node's whole response; nil if the client detected the error

	cause error
}

// Error returns the kind and the message.
func (e *Error) Error() string { return "nexadb: " + e.text() }

func (e *Error) text() string { return e.Kind.Error() + ": " + e.Message }

// Unwrap returns the underlying error, such as that of the context or the network.
func (e *Error) Unwrap() error { return e.cause }

// Is reports whether target is the kind of the error.
func (e *Error) Is(target error) bool {
	return target == e.Kind ||
		target == context.DeadlineExceeded && e.Kind == ErrTimeout ||
		target == ErrUnknownOutcome && e.Details["outcome"] == "unknown"
}

func newError(kind error, format string, args ...any) *Error {
	return &Error{Kind: kind, Message: fmt.Sprintf(format, args...)}
}

// codeError returns an error with the kind that belongs to a code of the protocol.
func codeError(code, format string, args ...any) *Error {
	e := newError(kindByCode[code], format, args...)
	if e.Code = code; e.Kind == nil {
		e.Kind = ErrServer
	}
	return e
}

// because adds a cause to the message and to the chain.
func (e *Error) because(cause error) *Error {
	e.Message, e.cause = e.Message+": "+describe(cause), cause
	return e
}

func describe(err error) string {
	if e, ok := err.(*Error); ok {
		return e.text()
	}
	return err.Error()
}

// asError returns err as an *Error; one without a kind if it is nil or of another type.
func asError(err error) *Error {
	if e, ok := err.(*Error); ok {
		return e
	}
	return &Error{}
}

var (
	errClientClosed = newError(ErrClosed, "the client was closed")
	errNoDocument   = newError(ErrNotFound, "no such document")
	errDeadline     = newError(ErrTimeout, "the operation did not finish in time")
)

func contextError(ctx context.Context) error {
	switch err := ctx.Err(); err {
	case nil:
		return nil
	case context.DeadlineExceeded:
		return errDeadline
	default:
		return newError(ErrCanceled, "the operation was interrupted").because(err)
	}
}

// unknownOutcome does not wrap a cause such as ErrConnection, which promises that nothing changed.
func unknownOutcome(cause error) error {
	e := newError(ErrUnknownOutcome, "a write was sent and may have been applied: %s", describe(cause))
	for _, reason := range []error{context.DeadlineExceeded, context.Canceled} {
		if errors.Is(cause, reason) {
			e.cause = reason
		}
	}
	return e
}

// err checks the payload of a response, and returns the error that it reports, if any.
func (f *frame) err() error {
	if err := codec.Check(f.payload); err != nil {
		return newError(ErrProtocol, "invalid response").because(err)
	}
	if f.kind == responseNotFound {
		return errNoDocument
	} else if f.kind != responseError && f.kind != responseDuplicate {
		return nil
	}
	var details M
	if codec.Decode(f.payload, &details) != nil || details == nil {
		return newError(ErrProtocol, "an error response is not an object")
	}
	for _, name := range [...]string{"id", "next"} {
		if _, isObject := details[name].(M); isObject {
			// It is a key, whose fields must keep their order.
			var ordered D
			_ = codec.Decode(f.payload, &ordered) // any object fits
			details[name] = ordered.Get(name)
		}
	}
	code, _ := details["code"].(string)
	message, _ := details["error"].(string)
	if f.kind == responseDuplicate {
		code = "DUPLICATE"
	}
	e := codeError(code, "%s (%s)", message, code)
	e.Details = details
	return e
}
