package nexadb

import (
	"strings"
	"testing"
	"time"
)

func TestChangeStream(t *testing.T) {
	c := fresh[item](t)
	stream := try(c.Watch(ctx))(t)
	defer stream.Close()
	fails(t, errOf(stream.Next(within(t, time.Millisecond))), ErrTimeout)
	fill(t, c, 1)
	try(c.Update(ctx, "k0", M{"n": 5}))(t)
	fails(t, errOf(c.Update(ctx, "k0", M{"n": "text"})), ErrDecode)
	ok(t, c.Delete(ctx, "k0"))
	ok(t, c.Drop(ctx))

	wait := within(t, patience)
	insert := try(stream.Next(wait))(t)
	equal(t, []any{insert.Type, insert.Collection, insert.Key}, []any{ChangeTypeInsert, c.Name(), "k0"})
	equal(t, time.Since(insert.Time).Abs() < time.Hour, true)
	update := try(stream.Next(wait))(t)
	equal(t, []any{*update.Document, update.UpdatedFields["n"]}, []any{item{"k0", 5}, int64(5)})
	fails(t, errOf(stream.Next(wait)), ErrDecode, `"k0"`)
	equal(t, try(stream.Next(wait))(t).Type, ChangeTypeDelete)
	token := stream.ResumeToken()
	stream.Close()
	fails(t, errOf(stream.Next(wait)), ErrClosed)

	stream = try(c.Watch(ctx, WithResumeAfter(token)))(t)
	defer stream.Close()
	equal(t, try(stream.Next(wait))(t).Type, ChangeTypeDropCollection)
	fails(t, errOf(c.Watch(ctx, WithResumeAfter([]byte("bad")))), ErrValidation)
}

func TestAChangeHasItsTruncatedArraysAndPosition(t *testing.T) {
	c := fresh[M](t)
	ok(t, c.Put(ctx, "k", M{"list": []int{1, 2, 3}}))
	stream := try(c.Watch(ctx))(t)
	defer stream.Close()
	updated := try(c.Update(ctx, "k", M{"$pop": M{"list": 1}}, WithRevision()))(t)
	change := try(stream.Next(within(t, patience)))(t)
	equal(t, change.TruncatedArrays, map[string]int{"list": 2})
	equal(t, any(int64(change.LSN)), updated["_rev"])
}

func TestASlowChangeStreamBuffersLittle(t *testing.T) {
	c := fresh[M](t)
	stream := try(c.Watch(ctx))(t)
	defer stream.Close()
	filler := strings.Repeat("x", 100_000)
	for i := 0; i < 40; i++ {
		try(c.Insert(ctx, M{"n": i, "text": filler}))(t)
	}
	conn := stream.conn
	backlog := func() int {
		conn.mu.Lock()
		defer conn.mu.Unlock()
		return conn.backlog
	}
	eventually(t, "the backlog to fill", func() bool { return backlog() > backlogSizeMax })
	for i := int64(0); i < 40; i++ {
		equal(t, backlog() < backlogSizeMax+4*len(filler), true)
		equal(t, (*try(stream.Next(within(t, patience)))(t).Document)["n"], any(i))
	}
}
