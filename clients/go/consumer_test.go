package nexadb

import "testing"

func (c *call) emit(kind ChangeType, token byte) {
	c.respond(responseChangeEvent, position{}, M{"operationType": kind, "resume_token": []byte{token}})
}

// consume opens a stream for a consumer at the token 1, and returns it with its subscription.
func (s *script) consume(opts ...Option) (stream *ChangeStream[item], subscription *call) {
	wait := s.start(func() (err error) {
		stream, err = s.items.Watch(ctx, append(opts, WithConsumer("mail"), WithDatabase("shop"))...)
		return err
	})
	create := s.next()
	equal(s.t, []any{create.command, create.fields["database"]}, []any{CommandCreateConsumer, "shop"})
	create.succeed(M{"resume_token": []byte{1}})
	subscription = s.next()
	equal(s.t, subscription.fields["resume_after"], any([]byte{1}))
	subscription.succeed(M{"resume_token": []byte{1}})
	ok(s.t, wait())
	s.t.Cleanup(stream.Close)
	return stream, subscription
}

// advance takes a request, which must advance that consumer to a token.
func (s *script) advance(token byte) *call {
	s.t.Helper()
	c := s.next()
	equal(s.t, []any{c.command, c.fields["name"], c.fields["database"], c.fields["resume_after"], c.fields["op_id"]},
		[]any{CommandAdvanceConsumer, "mail", "shop", []byte{token}, nil})
	return c
}

func TestAHeartbeatAdvancesAConsumerOnlyWhileEveryChangeIsAcknowledged(t *testing.T) {
	s := play(t, "leader")
	stream, subscription := s.consume()
	next := func() byte { return try(stream.Next(within(t, patience)))(t).ResumeToken[0] }
	for token, kind := range []ChangeType{"insert", "heartbeat", "insert", "heartbeat", "insert"} {
		subscription.emit(kind, byte(2+token))
	}
	equal(t, []byte{next(), next()}, []byte{2, 4})
	wait := s.start(func() error { return stream.Ack(ctx) })
	s.advance(4).succeed(M{})
	ok(t, wait())

	equal(t, next(), 6)
	s.advance(5).fail("READ_ONLY")
	eventually(t, "the advance to fail", func() bool { return !stream.consumer.isFollowing.Load() })
	subscription.emit("insert", 7)
	equal(t, next(), 7)
}

func TestAfterALostConnectionAnAckIsRetriedAndTheStreamResumesAsItBegan(t *testing.T) {
	s := play(t, "leader")
	filter := M{"tenant": "a"}
	stream, subscription := s.consume(WithFilter(filter))
	filter["tenant"] = "b"
	subscription.emit("insert", 2)
	try(stream.Next(within(t, patience)))(t)
	wait := s.start(func() error { return stream.Ack(ctx) })
	ok(t, s.advance(2).socket.Close())
	s.advance(2).succeed(M{})
	ok(t, wait())

	ok(t, subscription.socket.Close())
	wait = s.start(func() error { return errOf(stream.Next(ctx)) })
	again := s.next()
	equal(t, []any{again.fields["resume_after"], again.fields["filters"]}, []any{[]byte{2}, M{"tenant": "a"}})
	again.succeed(M{"resume_token": []byte{2}})
	again.emit("insert", 3)
	ok(t, wait())
}

func TestInvalidArgumentsOfStreamsAndConsumersSendNothing(t *testing.T) {
	type omitting struct {
		Above int `nexadb:"$gt,omitempty"`
	}
	s := play(t, "leader")
	for _, opts := range [][]Option{
		{WithConsumer("")},
		{WithConsumer("mail"), WithResumeAfter([]byte{1})},
		{WithConsumer("mail"), WithFilter(nil)},
		{WithFilter(M{"n": omitting{}})},
	} {
		fails(t, s.start(func() error { return errOf(s.items.Watch(ctx, opts...)) })(), ErrValidation)
	}
	fails(t, s.start(func() error { return errOf(s.items.client.DropConsumer(ctx, "")) })(), ErrValidation)
	fails(t, new(ChangeStream[M]).Ack(ctx), ErrValidation, "consumer")
}
