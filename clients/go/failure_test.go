package nexadb

import (
	"testing"
	"time"
)

// A call does all that it was asked, or returns an error.

func TestDoReportsAFailedOperationOfABatch(t *testing.T) {
	c := fresh[M](t)
	var result BatchResult
	fields := M{"collection": c.Name(), "atomic": false, "documents": []M{{"_id": "a"}, {"_id": "a"}}}
	fails(t, c.client.Do(ctx, CommandBatchWrite, fields, &result), ErrIncompleteWrite, "index 1")
	equal(t, result.Count, 1)
	fails(t, c.client.Do(ctx, CommandBatchWrite, fields, nil), ErrDuplicateKey, "index 0")
}

func TestDoReportsAWriteThatStoppedEarly(t *testing.T) {
	s := play(t, "leader")
	var result WriteResult
	wait := s.start(func() error {
		return s.items.client.Do(ctx, CommandDeleteByFilter, M{"collection": "items", "filters": M{}, "many": true}, &result)
	})
	s.next().succeed(M{"deleted": 2, "done": false, "next": "b"})
	fails(t, wait(), ErrIncompleteWrite)
	equal(t, result, WriteResult{Deleted: 2, Next: "b", NextValue: "b"})
}

func TestAnUnfinishedWriteAbortsItsTransaction(t *testing.T) {
	s := play(t, "leader")
	done := make(chan error)
	go func() {
		done <- s.items.client.Transact(ctx, func(tx *Tx) error {
			_, _ = s.items.In(tx).DeleteMany(ctx, M{})
			return nil
		})
	}()
	s.next().succeed(M{})
	s.next().succeed(M{"deleted": 2, "done": false})
	equal(t, s.next().command, commandAbort)
	fails(t, <-done, ErrTransactionAborted)
}

func TestACursorThatWasClosedEarlyDoesNotLookWhole(t *testing.T) {
	c := fresh[item](t)
	fill(t, c, 10)
	for _, size := range []int{1, 100} {
		cursor := c.Find(ctx, nil, WithBatchSize(size))
		equal(t, cursor.Next(), true)
		cursor.Close()
		ok(t, cursor.Err())
		fails(t, errOf(cursor.Collect()), ErrClosed)
	}
	whole := c.Find(ctx, nil)
	equal(t, len(try(whole.Collect())(t)), 10)
	whole.Close()
	equal(t, len(try(whole.Collect())(t)), 0)
}

func TestOneTimeoutCoversAllStepsOfWatch(t *testing.T) {
	s := play(t, "leader?timeoutMS=60000&connectTimeoutMS=0")
	wait := s.start(func() error { return errOf(s.items.Watch(ctx, WithConsumer("billing"))) })
	create, latest := s.next(), time.Now().Add(time.Minute)
	create.succeed(M{"resume_token": []byte{1}})
	s.next().fail("FORBIDDEN")
	fails(t, wait(), ErrPermission)
	if deadline := *s.dialDeadline.Load(); deadline.After(latest) {
		t.Fatalf("the subscription got %v more than the timeout", deadline.Sub(latest))
	}
}

func TestMissingGrantsAreNotSent(t *testing.T) {
	s := play(t, "leader")
	for _, grants := range []map[string]DatabaseRole{nil, {}} {
		client := s.items.client
		fails(t, s.start(func() error {
			return errOf(client.CreateUser(ctx, "ann", "correct horse", WithDatabaseRoles(grants)))
		})(), ErrValidation, "databases")
		fails(t, s.start(func() error {
			return client.Do(ctx, CommandAlterUser, M{"username": "ann", "databases": grants}, nil)
		})(), ErrValidation, "databases")
	}
}

func TestARetriedUpdateReturnsItsOwnResult(t *testing.T) {
	var tap tap
	c := fresh[item](t, tap.install)
	fill(t, c, 1)
	other, increment := NewCollection[item](connect(t), c.Name()), M{"$inc": M{"n": 1}}
	results := make(chan item)
	tap.hold.Lock()
	tap.loseAfter.Store(int32(CommandUpdate))
	go func() { results <- must(c.Update(ctx, "k0", increment)) }()
	eventually(t, "the first attempt", func() bool { return must(other.Get(ctx, "k0")).N == 1 })
	second := must(other.Update(ctx, "k0", increment))
	tap.hold.Unlock()
	equal(t, []int{(<-results).N, second.N}, []int{1, 2})
}
