package nexadb

import (
	"context"
	"sync/atomic"
)

// A consumerPosition holds the acknowledgements of one change stream.
type consumerPosition struct {
	client         *Client
	name           string
	defaults       []Option // the database and write concern of the stream
	unacknowledged []byte   // the token of the last change that Next returned; nil after Ack
	isFollowing    atomic.Bool
}

func (p *consumerPosition) request(command Command, opts ...Option) *request {
	r := p.client.request(command).setName(p.name)
	r.defaults = p.defaults
	return r.with(opts)
}

func (p *consumerPosition) advance(ctx context.Context, token []byte) error {
	_, err := p.request(CommandAdvanceConsumer, WithResumeAfter(token)).do(ctx)
	return err
}

// observe notes an event. While every change is acknowledged, a heartbeat advances the consumer, so
// that a quiet collection does not retain the log. That runs in the background, to delay no change.
func (p *consumerPosition) observe(event *changeEvent) {
	if event.Type != changeTypeHeartbeat {
		p.unacknowledged = event.Token
		return
	} else if p.unacknowledged != nil || p.isFollowing.Swap(true) {
		return
	}
	t, token := p.client.topology, event.Token
	t.mu.Lock()
	defer t.mu.Unlock()
	t.spawn(func() {
		defer p.isFollowing.Store(false)
		// A failure loses nothing: the next heartbeat tries again.
		if err := p.advance(t.ctx, token); err != nil && t.ctx.Err() == nil {
			p.client.config.Logf("nexadb: a heartbeat did not advance the consumer %q: %v", p.name, err)
		}
	})
}

// Ack advances the consumer of WithConsumer past the last change that Next returned. It is a write,
// so under load call it every few hundred changes.
func (s *ChangeStream[T]) Ack(ctx context.Context) error {
	p := s.consumer
	if p == nil {
		return newError(ErrValidation, "Ack needs a change stream with a consumer")
	} else if p.unacknowledged == nil {
		return nil
	}
	err := p.advance(ctx, p.unacknowledged)
	if err == nil {
		p.unacknowledged = nil
	}
	return err
}
