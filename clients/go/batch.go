package nexadb

import (
	"context"
	"fmt"

	"nexadb.example/nexadb/internal/codec"
)

// An Op is one write of a batch. Its arguments are encoded when it is made, and a mistake in them
// is reported by the call that takes it. Every kind takes WithCollection.
type Op struct {
	encoded   codec.Raw
	textKeyAt int // as in request
	err       error
}

// encodedFor returns the operation as a client sends it.
func (op Op) encodedFor(c *Client) codec.Raw {
	if op.textKeyAt == 0 || !c.config.Verbatim {
		return op.encoded
	}
	return codec.WithTextKey(op.encoded, op.textKeyAt)
}

// InsertOp stores a new document.
func InsertOp(document any, opts ...Option) Op {
	r := newOperation("create").setNew(document)
	if _, conditions := partition(opts, "collection"); len(conditions) > 0 {
		r.reject("an insert takes no filter or other condition: %q", conditions[0].name)
	}
	return r.operation(opts)
}

// PutOp creates or replaces a document; with WithUpsert(false) it only replaces. Like UpdateOp and
// DeleteOp, it fails with ErrConflict unless the document satisfies WithIfMatch and WithFilter.
func PutOp(key any, document any, opts ...Option) Op {
	return newOperation("put").set("key", key).set("data", document).operation(opts)
}

// UpdateOp updates a document. A missing one is ErrConflict, except with WithUpsert.
func UpdateOp(key any, update M, opts ...Option) Op {
	return newOperation("update").set("key", key).set("updates", update).operation(opts)
}

// DeleteOp deletes a document. A missing one is ErrConflict.
func DeleteOp(key any, opts ...Option) Op {
	return newOperation("delete").set("key", key).operation(opts)
}

func newOperation(action string) *request {
	return (&request{spec: batchOperationSpec, depth: 2}).set("op", action)
}

func (r *request) operation(opts []Option) Op {
	r.with(opts)
	header := codec.AppendObjectHeader(nil, len(r.names))
	if r.textKeyAt > 0 {
		r.textKeyAt += len(header)
	}
	return Op{append(header, r.body...), r.textKeyAt, r.err}
}

func (op Op) check(index int64) error {
	if op.err != nil {
		e := *asError(op.err)
		e.Message = fmt.Sprintf("operation %d: %s", index, e.Message)
		return &e
	} else if op.encoded == nil {
		return newError(ErrValidation, "operation %d is the zero Op", index)
	}
	return nil
}

func (r *request) setOperations(ops []Op) *request {
	encoded := make([]codec.Raw, len(ops))
	for i, op := range ops {
		if r.err == nil {
			r.err = op.check(int64(i))
		}
		encoded[i] = op.encodedFor(r.client)
	}
	return r.set("operations", encoded)
}

// BatchResult is the result of a batch.
type BatchResult struct {
	IDs      []string     `nexadb:"ids,key=IDValues"` // the keys of the writes that were applied, in order
	IDValues []any        `nexadb:"-"`                // the same keys in their own types
	Count    int64        `nexadb:"count"`            // their number
	Errors   []BatchError `nexadb:"errors"`           // the failures of a batch that is not atomic
}

// Batch applies up to 100,000 operations in one request, all or none of them.
//
// With WithAtomic(false) it stops at the first failure, and with WithOrdered(false) as well it
// continues. If operations failed, the error is ErrIncompleteWrite and the result lists them. In a
// transaction, the first failure is the error and aborts it.
func (c *Collection[T]) Batch(ctx context.Context, ops []Op, opts ...Option) (batch BatchResult, err error) {
	defer c.tx.hold(&err)()
	batch, err = result[BatchResult](ctx, c.request(CommandBatchWrite).setOperations(ops).with(opts))
	if err != nil || len(batch.Errors) == 0 {
		return batch, err
	} else if first := batch.Errors[0]; c.tx != nil {
		return BatchResult{}, codeError(first.Code, "operation %d: %s", first.Index, first.Error)
	}
	return batch, incomplete(int64(len(batch.Errors)), batch.Errors)
}

func incomplete(count int64, failures []BatchError) error {
	if count == 0 {
		return nil
	}
	first := failures[0]
	return newError(ErrIncompleteWrite, "%d of the operations failed, the first at index %d", count, first.Index).
		because(codeError(first.Code, "%s", first.Error))
}

// InsertMany is Batch with an InsertOp for each document.
func (c *Collection[T]) InsertMany(ctx context.Context, documents []T, opts ...Option) (BatchResult, error) {
	ops := make([]Op, len(documents))
	for i := range documents {
		ops[i] = InsertOp(&documents[i])
	}
	return c.Batch(ctx, ops, opts...)
}

const (
	bulkCountMax  = 1000
	bulkSizeMax   = 1 << 20
	bulkErrorsMax = 1000
)

// BulkResult is the progress of a BulkWriter. Operations are numbered from 0 as they are added.
type BulkResult struct {
	Written int64
	Failed  int64
	Errors  []BatchError // the first 1,000 failures
}

// A BulkWriter writes any number of operations, in batches of 1,000 or 1 MiB that are not atomic.
// It sends only during Add and Flush. After one of them has failed to write, it accepts nothing
// more, so Written+Failed is where a load can resume; after ErrUnknownOutcome, the batch that starts
// there may have been applied. It is not safe for concurrent use.
type BulkWriter[T any] struct {
	collection *Collection[T]
	opts       []Option
	pending    []Op
	size       int
	result     BulkResult
	err        error
}

// BulkWriter returns a writer that stops at the first operation that fails. With WithOrdered(false)
// it continues, and Flush reports the failures.
func (c *Collection[T]) BulkWriter(opts ...Option) *BulkWriter[T] {
	return &BulkWriter[T]{collection: c, opts: append([]Option{WithAtomic(false)}, opts...)}
}

// Insert adds an InsertOp.
func (w *BulkWriter[T]) Insert(ctx context.Context, document T) error {
	return w.Add(ctx, InsertOp(document))
}

// Add queues an operation, after writing the current batch if that is full. An invalid operation is
// rejected and gets no number.
func (w *BulkWriter[T]) Add(ctx context.Context, op Op) error {
	if w.collection.tx != nil && w.err == nil {
		// An operation that is still queued at the commit would be lost.
		w.err = codeError("UNSUPPORTED", "a BulkWriter cannot be part of a transaction")
		w.collection.tx.fail(w.err, true)
	}
	if len(w.pending) >= bulkCountMax || w.size+len(op.encoded) > bulkSizeMax {
		w.write(ctx)
	}
	if w.err != nil {
		return w.err
	} else if err := op.check(w.result.Written + w.result.Failed + int64(len(w.pending))); err != nil {
		return err
	}
	w.pending, w.size = append(w.pending, op), w.size+len(op.encoded)
	return nil
}

// Flush writes the queued operations and returns the totals so far. If any operation has failed,
// or a batch has failed after others were written, the error is ErrIncompleteWrite.
func (w *BulkWriter[T]) Flush(ctx context.Context) (BulkResult, error) {
	if w.write(ctx); w.err != nil {
		return w.result, w.err
	}
	return w.result, incomplete(w.result.Failed, w.result.Errors)
}

func (w *BulkWriter[T]) write(ctx context.Context) {
	if w.err != nil || len(w.pending) == 0 {
		return
	}
	batch, err := w.collection.Batch(ctx, w.pending, w.opts...)
	w.pending, w.size = w.pending[:0], 0
	if len(batch.Errors) == 0 {
		if w.err = err; err != nil && w.result.Written > 0 {
			w.err = newError(ErrIncompleteWrite, "after %d operations", w.result.Written+w.result.Failed).because(err)
		}
	}
	for _, failure := range batch.Errors {
		if failure.Index += w.result.Written + w.result.Failed; len(w.result.Errors) < bulkErrorsMax {
			w.result.Errors = append(w.result.Errors, failure)
		}
	}
	w.result.Written += batch.Count
	w.result.Failed += int64(len(batch.Errors))
	if w.err == nil && find(w.opts, "ordered") != false {
		w.err = incomplete(w.result.Failed, w.result.Errors)
	}
}
