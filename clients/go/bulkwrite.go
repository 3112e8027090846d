package nexadb

import (
	"context"
	"fmt"
)

// A WriteModel is one operation of BulkWrite. Each kind takes the options of the method that it is
// named after.
type WriteModel struct {
	insert  Op
	command Command // zero for an insert
	filter  M
	field   string // of the change; empty for a delete
	change  any
	isMany  bool
	opts    []Option
}

// InsertOneModel stores a new document.
func InsertOneModel(document any) WriteModel { return WriteModel{insert: InsertOp(document)} }

// UpdateOneModel updates the first document that matches a filter.
func UpdateOneModel(filter, update M, opts ...Option) WriteModel {
	return WriteModel{command: CommandUpdateByFilter, filter: filter, field: "updates", change: update, opts: opts}
}

// UpdateManyModel updates all documents that match a filter.
func UpdateManyModel(filter, update M, opts ...Option) WriteModel {
	model := UpdateOneModel(filter, update, opts...)
	model.isMany = true
	return model
}

// ReplaceOneModel replaces the first document that matches a filter.
func ReplaceOneModel(filter M, document any, opts ...Option) WriteModel {
	return WriteModel{command: CommandUpdateByFilter, filter: filter, field: "data", change: document, opts: opts}
}

// DeleteOneModel deletes the first document that matches a filter.
func DeleteOneModel(filter M, opts ...Option) WriteModel {
	return WriteModel{command: CommandDeleteByFilter, filter: filter, opts: opts}
}

// DeleteManyModel deletes all documents that match a filter.
func DeleteManyModel(filter M, opts ...Option) WriteModel {
	return WriteModel{command: CommandDeleteByFilter, filter: filter, isMany: true, opts: opts}
}

// BulkWriteResult is the result of BulkWrite. Operations are numbered from 0.
type BulkWriteResult struct {
	Inserted int64
	Matched  int64
	Modified int64
	Deleted  int64
	// InsertedIDs and UpsertedIDs have the keys of new documents by the number of the operation.
	InsertedIDs map[int64]any
	UpsertedIDs map[int64]any
	Errors      []BatchError
	// Acknowledged is the number of operations that are finished: applied, or listed in Errors.
	Acknowledged int64
}

// operationErrors concern one operation, so an unordered list continues after them.
var operationErrors = []string{
	"BAD_FILTER", "BAD_REQUEST", "BAD_UPDATE", "CONFLICT", "DUPLICATE", "NO_SUCH_INDEX", "TOO_LARGE",
}

// BulkWrite runs a list of inserts and of writes by filter, one after the other. Consecutive
// inserts share a request, and every other operation is one of its own.
//
// An operation that cannot be encoded fails the call before its first write. Otherwise the first
// failure ends the list, except with WithOrdered(false). The other writes remain: the error is
// ErrIncompleteWrite, and the result has the progress. In a transaction, any failure aborts it.
//
// Other options, such as WithWriteConcern, apply to every request. So does Config.Timeout, unless
// ctx has a deadline.
func (c *Collection[T]) BulkWrite(ctx context.Context, models []WriteModel, opts ...Option) (total BulkWriteResult, err error) {
	defer c.tx.hold(&err)()
	total = BulkWriteResult{InsertedIDs: map[int64]any{}, UpsertedIDs: map[int64]any{}}
	if name := repeated(opts); name != "" {
		return total, newError(ErrValidation, "%q is given twice", name)
	}
	// In a transaction the first failure ends the list in any case.
	isOrdered := find(opts, "ordered") != false || c.tx != nil
	_, opts = partition(opts, "ordered")
	if err := c.checkModels(models, opts); err != nil {
		return total, err
	}
	for total.Acknowledged < int64(len(models)) && !(isOrdered && len(total.Errors) > 0) {
		if rest := models[total.Acknowledged:]; rest[0].command == 0 {
			err = c.insertModels(ctx, rest, isOrdered, opts, &total)
		} else {
			err = c.applyModel(ctx, rest[0], opts, &total)
		}
		if err != nil && (c.tx != nil || total.Acknowledged == 0) {
			return total, err
		} else if err != nil {
			return total, newError(ErrIncompleteWrite, "stopped at operation %d", total.Acknowledged).because(err)
		}
	}
	return total, incomplete(int64(len(total.Errors)), total.Errors)
}

func (c *Collection[T]) checkModels(models []WriteModel, opts []Option) error {
	if _, others := partition(opts, append([]string{"database"}, transactionOptions...)...); len(others) > 0 {
		return newError(ErrValidation, "%q is not an option of BulkWrite", others[0].name)
	}
	for i, model := range models {
		if model.command == 0 {
			if err := model.insert.check(int64(i)); err != nil {
				return err
			}
		} else if err := c.modelRequest(model).with(model.with(opts)).err; err != nil {
			e := *asError(err)
			e.Message = fmt.Sprintf("operation %d: %s", i, e.Message)
			return &e
		}
	}
	return nil
}

func (m WriteModel) with(opts []Option) []Option {
	return append(append([]Option{}, m.opts...), opts...)
}

func (c *Collection[T]) modelRequest(model WriteModel) *request {
	if model.field == "" {
		return c.deleteBy(model.filter)
	}
	return c.updateBy(model.filter, model.field, model.change)
}

// insertModels sends the inserts at the start of models that fit into one batch.
func (c *Collection[T]) insertModels(ctx context.Context, models []WriteModel, isOrdered bool, opts []Option, total *BulkWriteResult) error {
	ops, size := []Op{models[0].insert}, len(models[0].insert.encoded)
	for _, model := range models[1:] {
		if size += len(model.insert.encoded); model.command != 0 || len(ops) == bulkCountMax || size > bulkSizeMax {
			break
		}
		ops = append(ops, model.insert)
	}
	batch, err := c.Batch(ctx, ops, append([]Option{WithAtomic(c.tx != nil), WithOrdered(isOrdered)}, opts...)...)
	if err != nil && len(batch.Errors) == 0 {
		return err
	}
	for i := range ops {
		switch {
		case len(batch.Errors) > 0 && batch.Errors[0].Index == int64(i):
			batch.Errors[0].Index = total.Acknowledged
			total.Errors, batch.Errors = append(total.Errors, batch.Errors[0]), batch.Errors[1:]
		case len(batch.IDValues) > 0:
			total.InsertedIDs[total.Acknowledged], batch.IDValues = batch.IDValues[0], batch.IDValues[1:]
			total.Inserted++
		default:
			return newError(ErrProtocol, "the response to a batch lacks an operation")
		}
		if total.Acknowledged++; isOrdered && len(total.Errors) > 0 {
			break
		}
	}
	return nil
}

// applyModel runs a write by filter, and returns only an error that ends the whole list.
func (c *Collection[T]) applyModel(ctx context.Context, model WriteModel, opts []Option, total *BulkWriteResult) (err error) {
	var done WriteResult
	if model.isMany {
		done, err = c.modifyMany(ctx, model.with(opts), func() *request { return c.modelRequest(model) })
	} else {
		done, err = result[WriteResult](ctx, c.modelRequest(model).set("return", "count").with(model.with(opts)))
	}
	total.Matched += done.Matched
	total.Modified += done.Modified
	total.Deleted += done.Deleted
	if err != nil {
		cause := asError(err)
		if cause.Kind == ErrIncompleteWrite {
			cause = asError(cause.cause)
		}
		if c.tx != nil || !contains(operationErrors, cause.Code) {
			return err
		}
		total.Errors = append(total.Errors, BatchError{Index: total.Acknowledged, Code: cause.Code, Error: cause.Message})
	} else if done.UpsertedIDValue != nil {
		total.UpsertedIDs[total.Acknowledged] = done.UpsertedIDValue
	}
	total.Acknowledged++
	return nil
}
