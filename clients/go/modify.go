package nexadb

import (
	"context"
	"time"

	"nexadb.example/nexadb/internal/codec"
)

// WriteResult is the result of a write by filter.
type WriteResult struct {
	Matched    int64  `nexadb:"matched"`
	Modified   int64  `nexadb:"modified"` // the matches that changed
	Deleted    int64  `nexadb:"deleted"`
	UpsertedID string `nexadb:"upserted_id,key=UpsertedIDValue"`
	// Next is the last key that an incomplete write processed. Continue it with WithStartAfter,
	// unless the error is also ErrUnknownOutcome: later documents may then have changed too.
	Next string `nexadb:"next,key=NextValue"`
	// UpsertedIDValue and NextValue are the same keys in their own types.
	UpsertedIDValue any `nexadb:"-"`
	NextValue       any `nexadb:"-"`
}

func (c *Collection[T]) updateBy(filter M, field string, value any) *request {
	r := c.request(CommandUpdateByFilter).set("filters", filter).set(field, value)
	r.keyType = codec.KeyTypeOf[T]()
	return r
}

func (c *Collection[T]) deleteBy(filter M) *request {
	return c.request(CommandDeleteByFilter).set("filters", filter)
}

// UpdateOne updates the first document that matches a filter. As in all writes by filter, M{}
// matches every document and nil is an error. Options: WithSort, WithAnyOrder, WithUpsert,
// WithHint.
func (c *Collection[T]) UpdateOne(ctx context.Context, filter, update M, opts ...Option) (WriteResult, error) {
	return result[WriteResult](ctx, c.updateBy(filter, "updates", update).set("return", "count").with(opts))
}

// ReplaceOne replaces the first document that matches a filter. It has the options of UpdateOne.
func (c *Collection[T]) ReplaceOne(ctx context.Context, filter M, document T, opts ...Option) (WriteResult, error) {
	return result[WriteResult](ctx, c.updateBy(filter, "data", document).set("return", "count").with(opts))
}

// DeleteOne deletes the first document that matches a filter. Options: WithSort, WithAnyOrder,
// WithHint.
func (c *Collection[T]) DeleteOne(ctx context.Context, filter M, opts ...Option) (WriteResult, error) {
	return result[WriteResult](ctx, c.deleteBy(filter).set("return", "count").with(opts))
}

// FindOneAndUpdate is UpdateOne, but returns the document as it was before, or with WithReturnAfter
// as it is now. If there is none, also before an upsert, the error is ErrNotFound.
func (c *Collection[T]) FindOneAndUpdate(ctx context.Context, filter, update M, opts ...Option) (T, error) {
	return findAndModify[T](ctx, c.updateBy(filter, "updates", update), opts)
}

// FindOneAndReplace is ReplaceOne with the result of FindOneAndUpdate.
func (c *Collection[T]) FindOneAndReplace(ctx context.Context, filter M, document T, opts ...Option) (T, error) {
	return findAndModify[T](ctx, c.updateBy(filter, "data", document), opts)
}

// FindOneAndDelete is DeleteOne, but returns the document, or ErrNotFound.
func (c *Collection[T]) FindOneAndDelete(ctx context.Context, filter M, opts ...Option) (T, error) {
	return findAndModify[T](ctx, c.deleteBy(filter), opts)
}

func findAndModify[T any](ctx context.Context, r *request, opts []Option) (document T, err error) {
	r.returnsDocument = true
	if find(opts, "return") == nil {
		r.set("return", "before")
	}
	fields, err := result[map[string]codec.Raw](ctx, r.with(opts))
	if err != nil {
		return document, err
	} else if fields["document"] == nil {
		return document, errNoDocument
	}
	return decodeDocument[T](fields["document"])
}

// UpdateMany updates all documents that match a filter, in key order. It is not atomic: if it fails
// after some progress, the error is also ErrIncompleteWrite and the result has that progress.
// Options: WithUpsert, WithHint, WithStartAfter.
func (c *Collection[T]) UpdateMany(ctx context.Context, filter, update M, opts ...Option) (WriteResult, error) {
	return c.modifyMany(ctx, opts, func() *request { return c.updateBy(filter, "updates", update) })
}

// DeleteMany deletes all documents that match a filter, in the manner of UpdateMany.
func (c *Collection[T]) DeleteMany(ctx context.Context, filter M, opts ...Option) (WriteResult, error) {
	return c.modifyMany(ctx, opts, func() *request { return c.deleteBy(filter) })
}

// modifyMany continues a write that the node has interrupted, for example for a failover.
func (c *Collection[T]) modifyMany(ctx context.Context, opts []Option, build func() *request) (total WriteResult, failure error) {
	defer c.tx.hold(&failure)()
	deadline := c.client.deadline(ctx)
	reserve := responseTime(time.Until(deadline))
	total.NextValue = find(opts, "start_after")
	total.Next, _ = codec.KeyText(total.NextValue)
	for {
		r := build().set("many", true).with(opts)
		r.deadline, r.reportsProgress = deadline, true
		part, err := result[struct {
			WriteResult
			Done bool `nexadb:"done"`
		}](ctx, r)
		if err != nil {
			part.WriteResult = progressOf(asError(err))
		} else if !part.Done && c.tx == nil && !deadline.IsZero() && time.Until(deadline) <= reserve {
			// A further request would not respond in time, and the progress would be unknown.
			err = errDeadline
		}
		total.Matched += part.Matched
		total.Modified += part.Modified
		total.Deleted += part.Deleted
		total.UpsertedID, total.UpsertedIDValue = part.UpsertedID, part.UpsertedIDValue
		if part.Next != "" || part.Done {
			total.Next, total.NextValue = part.Next, part.NextValue
		}
		switch count := total.Matched + total.Deleted; {
		case err != nil && count > 0 && c.tx == nil:
			return total, newError(ErrIncompleteWrite, "after %d documents, up to %q", count, total.Next).because(err)
		case err != nil || part.Done:
			return total, err
		case part.Next == "":
			return total, newError(ErrProtocol, "the node stopped a write without returning its position")
		}
		if _, opts = partition(opts, "start_after"); total.Matched > 0 {
			// The node would insert a document if none of the remaining ones matches.
			_, opts = partition(opts, "upsert")
		}
		// A pointer passes the check for the text of a key, which a string key may resemble.
		opts = append(opts, WithStartAfter(&part.NextValue))
	}
}

// progressOf returns what a write had done when it failed.
func progressOf(e *Error) (done WriteResult) {
	done.NextValue = e.Details["next"]
	done.Next, _ = codec.KeyText(done.NextValue)
	done.Modified, _ = e.Details["modified"].(int64)
	done.Deleted, _ = e.Details["deleted"].(int64)
	if done.Matched, _ = e.Details["matched"].(int64); done.Matched == 0 {
		done.Matched = done.Modified
	}
	return done
}
