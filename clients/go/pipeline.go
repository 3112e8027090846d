package nexadb

import (
	"context"
	"unicode/utf8"

	"nexadb.example/nexadb/internal/codec"
)

const keySizeMax = 1024

// A Pipeline sends many independent reads at once. Up to 1,024 of them share one system call, one
// timer and one wake-up, and a document is decoded only when it is asked for. Once its buffers have
// grown, a pipeline that is Reset and used again allocates nothing per read.
//
// Unlike GetMany, the reads do not share a snapshot and each has its own error. A Pipeline is not
// safe for concurrent use.
type Pipeline[T any] struct {
	collection *Collection[T]
	opts       []Option
	keys       []pipelineKey
	batches    []*waiter
	executed   int // the reads that have a response
	frames     []byte
	err        error // of the first invalid key of GetValue
}

// A pipelineKey keeps a string out of an interface, which would allocate.
type pipelineKey struct {
	text    string
	encoded []byte // a key of any type, in place of text
}

// Pipeline returns an empty pipeline whose reads have these options.
func (c *Collection[T]) Pipeline(opts ...Option) *Pipeline[T] {
	return &Pipeline[T]{collection: c, opts: opts}
}

// Get queues the read of a document, and returns its index for Result and Err.
func (p *Pipeline[T]) Get(key string) int {
	p.keys = append(p.keys, pipelineKey{text: key})
	return len(p.keys) - 1
}

// GetValue is Get for a key of any type.
func (p *Pipeline[T]) GetValue(key any) int {
	encoded, err := appendKey(nil, key)
	if err != nil && p.err == nil {
		p.err = newError(ErrValidation, "invalid key %d: %v", len(p.keys), err)
	}
	p.keys = append(p.keys, pipelineKey{encoded: encoded})
	return len(p.keys) - 1
}

// Len returns the number of reads since the last Reset.
func (p *Pipeline[T]) Len() int { return len(p.keys) }

// Reset drops all reads and their results.
func (p *Pipeline[T]) Reset() { p.keys, p.executed, p.err = p.keys[:0], 0, nil }

// Exec sends all reads and waits for their responses, with the usual retries. It returns the errors
// that affect the pipeline as a whole; Result and Err have those of one read, such as ErrNotFound.
func (p *Pipeline[T]) Exec(ctx context.Context) error {
	p.executed = 0
	deadline := p.collection.client.deadline(ctx)
	for p.executed < len(p.keys) {
		keys := p.keys[p.executed:]
		if len(keys) > batchSizeMax {
			keys = keys[:batchSizeMax]
		}
		r := p.collection.request(CommandRead)
		// The compact form has the collection by position.
		r.names, r.body = r.names[:0], r.body[:0]
		r.with(p.opts).deadline, r.isOpenEnded = deadline, true
		if r.err == nil {
			r.err = p.err
		}
		for i, key := range keys {
			if key.encoded == nil && (key.text == "" || len(key.text) > keySizeMax || !utf8.ValidString(key.text)) {
				r.reject("key %d must be 1 to %d bytes of UTF-8", p.executed+i, keySizeMax)
			}
		}
		if err := r.run(ctx, func(c *conn) error { return p.attempt(ctx, c, r, keys) }); err != nil {
			return err
		}
		p.executed += len(keys)
	}
	return nil
}

func (p *Pipeline[T]) attempt(ctx context.Context, c *conn, r *request, keys []pipelineKey) error {
	slot := p.executed / batchSizeMax
	if slot == len(p.batches) {
		p.batches = append(p.batches, newWaiter())
	}
	w := p.batches[slot]
	w.frames, w.missing, w.arena = append(w.frames[:0], make([]frame, len(keys))...), len(keys), w.arena[:0]
	p.encode(r, c.info, r.traceParent(ctx), keys)
	if err := c.send(ctx, r.deadline, w, p.frames); err != nil {
		return err
	}
	r.isSent = true
	if _, err := c.receive(ctx, r.deadline, w, true); err != nil {
		// Late responses still go to this waiter.
		p.batches[slot] = newWaiter()
		return err
	}
	var latest frame
	for i := range w.frames {
		f := &w.frames[i]
		if latest.position.before(f.position) {
			latest = *f
		}
		if f.kind == responseError {
			if err := f.err(); asError(err).Kind != ErrTooLarge {
				return err
			}
		}
	}
	r.topology.session.observe(&latest, false)
	return nil
}

// encode writes a frame [collection, key, options] for each key.
func (p *Pipeline[T]) encode(r *request, info *nodeInfo, traceParent string, keys []pipelineKey) {
	elements, options := byte(0x93), r.appendObject(nil, info, traceParent)
	if string(options) == "\xde\x00\x00" {
		elements, options = 0x92, nil
	}
	prefix := codec.AppendString(append(beginFrame(nil, CommandRead, r.flags(info)), elements), p.collection.name)
	b := p.frames[:0]
	for _, key := range keys {
		start := len(b)
		if b = append(append(b, prefix...), key.encoded...); key.encoded == nil {
			b = codec.AppendString(b, key.text)
		}
		b = append(b, options...)
		endFrame(b[start:])
	}
	p.frames = b
}

// Err returns the error of read i without decoding its document: nil if it was found.
func (p *Pipeline[T]) Err(i int) error {
	if i < 0 || i >= p.executed {
		return newError(ErrValidation, "read %d of the pipeline has not been executed", i)
	}
	f := p.response(i)
	if f.kind == responseSuccess {
		return nil
	} else if err := f.err(); err != nil {
		return err
	}
	return unexpected(*f)
}

func (p *Pipeline[T]) response(i int) *frame {
	return &p.batches[i/batchSizeMax].frames[i%batchSizeMax]
}

// Result returns the document of read i, as Collection.Get would.
func (p *Pipeline[T]) Result(i int) (document T, err error) {
	if err = p.Err(i); err == nil {
		err = p.response(i).err()
	}
	if err != nil {
		return document, err
	}
	return decodeDocument[T](p.response(i).payload)
}

// All returns an iterator, an iter.Seq2[T, error], over the Result of each read in order.
func (p *Pipeline[T]) All() func(yield func(T, error) bool) {
	return func(yield func(T, error) bool) {
		for i := range p.keys {
			if !yield(p.Result(i)) {
				return
			}
		}
	}
}
