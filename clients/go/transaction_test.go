package nexadb

import (
	"errors"
	"testing"
)

// increment reads and writes k0, so concurrent calls conflict.
func increment(c *Collection[item], runs *int) error {
	return c.client.Transact(ctx, func(tx *Tx) error {
		*runs++
		counter, err := c.In(tx).Get(ctx, "k0")
		if err != nil {
			return errors.New("an error of the application that hides the cause")
		}
		return errOf(c.In(tx).Update(ctx, "k0", M{"n": counter.N + 1}))
	})
}

func TestConflictingTransactionsAreRetried(t *testing.T) {
	c := fresh[item](t, func(config *Config) { config.WriteConcern, config.ReadConcern = 1, ReadConcernCommitted })
	fill(t, c, 1)
	together(t, 4, func(int) (err error) {
		for i := 0; i < 10 && err == nil; i++ {
			err = increment(c, new(int))
		}
		return err
	})
	runs := 0
	ok(t, c.client.Transact(ctx, func(tx *Tx) error {
		counter := try(c.In(tx).Get(ctx, "k0"))(t)
		if runs++; runs == 1 {
			ok(t, increment(c, new(int)))
		}
		return c.In(tx).Put(ctx, "k0", item{N: counter.N + 1})
	}))
	equal(t, []int{runs, try(c.Get(ctx, "k0"))(t).N}, []int{2, 42})
}

func TestATransactionCommitsOnceWhateverIsLost(t *testing.T) {
	var sockets tap
	c := fresh[item](t, sockets.install)
	fill(t, c, 1)
	for i, loss := range []struct {
		arm     func(int32)
		command Command
		runs    int
	}{
		{sockets.loseAfter.Store, commandCommit, 1}, {sockets.loseInstead.Store, commandCommit, 2},
		{sockets.loseAfter.Store, commandBegin, 1}, {sockets.loseAfter.Store, CommandRead, 2},
		{sockets.loseAfter.Store, CommandUpdate, 2},
	} {
		runs := 0
		loss.arm(int32(loss.command))
		ok(t, increment(c, &runs))
		equal(t, sockets.loseAfter.Load()+sockets.loseInstead.Load(), 0)
		equal(t, []int{runs, try(c.Get(ctx, "k0"))(t).N}, []int{loss.runs, i + 1})
	}
}

func TestAFailedTransactionWritesNothing(t *testing.T) {
	c := fresh[M](t)
	after := func(step func(*Collection[M]) error) error {
		return c.client.Transact(ctx, func(tx *Tx) error {
			try(c.In(tx).Insert(ctx, M{}))(t)
			return step(c.In(tx))
		})
	}
	own := errors.New("the application's error")
	equal(t, after(func(*Collection[M]) error { return own }), own)
	fails(t, after(func(c *Collection[M]) error {
		fails(t, errOf(c.Insert(ctx, M{"f": func() {}})), ErrValidation)
		fails(t, errOf(c.Count(ctx, nil)), ErrTransactionAborted)
		return nil
	}), ErrTransactionAborted, "func()")
	fails(t, after(func(c *Collection[M]) error {
		fails(t, c.BulkWriter().Insert(ctx, M{}), ErrServer)
		return nil
	}), ErrTransactionAborted, "BulkWriter")
	func() {
		defer func() { equal(t, recover(), any(own)) }()
		_ = after(func(*Collection[M]) error { panic(own) })
	}()
	fails(t, c.client.View(ctx, func(tx *Tx) error { return errOf(c.In(tx).Insert(ctx, M{})) }), ErrValidation)
	equal(t, try(c.Count(ctx, nil))(t), 0)

	// A missing document and a failed read are not failures of the transaction.
	ok(t, after(func(c *Collection[M]) error {
		fails(t, c.Delete(ctx, "none"), ErrNotFound)
		fails(t, errOf(c.Count(ctx, M{"$frob": 1})), ErrValidation)
		return nil
	}))
	equal(t, try(c.Count(ctx, nil))(t), 1)
}

func TestAViewKeepsItsSnapshotAndEndsItsHandles(t *testing.T) {
	c := fresh[item](t)
	fill(t, c, 100)
	var escaped *Collection[item]
	var cursor *Cursor[item]
	ok(t, c.client.View(ctx, func(tx *Tx) error {
		escaped = c.In(tx)
		ok(t, c.Delete(ctx, "k1"))
		p := escaped.Pipeline()
		p.Get("k1")
		ok(t, p.Exec(ctx))
		cursor = escaped.Find(ctx, nil, WithBatchSize(5))
		return p.Err(0)
	}))
	fails(t, errOf(escaped.Get(ctx, "k0")), ErrClosed, "transaction")
	fails(t, errOf(cursor.Collect()), ErrClosed, "transaction")
	eventually(t, "the cursor to end", isIdle(c.client))
}
