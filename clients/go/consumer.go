package nexadb

import (
	"context"
	"sync/atomic"
)

// A Consumer is a position in the log that the cluster stores, and after which it retains the log.
type Consumer struct {
	Database    string `nexadb:"database"`
	Name        string `nexadb:"name"`
	ResumeToken []byte `nexadb:"resume_token"`
	Epoch       uint64 `nexadb:"epoch"`
	LSN         uint64 `nexadb:"lsn"`
	// UpdatedAt is when it was created or last advanced, in Unix seconds.
	UpdatedAt float64 `nexadb:"updated_at"`
	// LagRecords counts the log records after its position, of all collections.
	LagRecords    int64 `nexadb:"lag_records"`
	RetainedBytes int64 `nexadb:"retained_bytes"`
	// RetentionUsed is its share, from 0 to 1, of the log that the node can retain.
	RetentionUsed float64 `nexadb:"retention_used"`
	// Lost is set if the log of the node no longer has its position.
	Lost bool `nexadb:"lost"`
	// Live is set if it was created for a live query.
	Live bool `nexadb:"live"`
}

// CreateConsumer creates a named consumer unless it exists, and returns its position as a resume
// token. A new one starts now, at WithResumeAfter, or WithLive before the matches of a live query.
func (c *Client) CreateConsumer(ctx context.Context, name string, opts ...Option) ([]byte, error) {
	return createConsumer(ctx, c.consumerRequest(CommandCreateConsumer, name).with(opts))
}

// ListConsumers lists the consumers of a database, with their lag.
func (c *Client) ListConsumers(ctx context.Context, opts ...Option) ([]Consumer, error) {
	return resultField[[]Consumer](ctx, c.request(CommandListConsumers).with(opts), "consumers")
}

// DropConsumer drops a consumer, which releases its log, and reports whether it existed.
func (c *Client) DropConsumer(ctx context.Context, name string, opts ...Option) (bool, error) {
	return resultField[bool](ctx, c.consumerRequest(CommandDropConsumer, name).with(opts), "dropped")
}

func (c *Client) consumerRequest(command Command, name string) *request {
	r := c.request(command).set("name", name)
	if name == "" {
		r.reject("the name of the consumer is empty")
	}
	return r
}

func createConsumer(ctx context.Context, r *request) ([]byte, error) {
	created, err := result[Consumer](ctx, r)
	if err == nil && created.ResumeToken == nil {
		err = newError(ErrProtocol, "a consumer has no resume token")
	}
	return created.ResumeToken, err
}

// A consumerPosition holds the acknowledgements of one change stream.
type consumerPosition struct {
	client         *Client
	name           string
	defaults       []Option // the database and write concern of the stream
	unacknowledged []byte   // the token of the last change that Next returned; nil after Ack
	isFollowing    atomic.Bool
}

func (p *consumerPosition) request(command Command, opts ...Option) *request {
	r := p.client.consumerRequest(command, p.name)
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
