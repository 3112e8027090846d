package nexadb

import (
	"context"
	"time"
	"unicode/utf8"

	"nexadb.example/nexadb/internal/codec"
)

const (
	channelInFlight = 4
	channelItemsMax = 100_000
	offsetSizeMax   = 4096
	// envelopeSize is the part of a frame that is kept for the offset and the other fields of a batch.
	envelopeSize = 8192
	// recordSizeMax is the most that a record adds to "record_sizes".
	recordSizeMax = 5
	// insertPrefix, followed by a document, is the operation that inserts it.
	insertPrefix = "\x82\xa2op\xa6create\xa4data"
)

// ChannelConfig configures a ChannelWriter. A zero field has its default.
type ChannelConfig struct {
	// DeadLetters is the collection that receives each record with a rejected item, as a whole.
	// Without it, such a record fails its batch.
	DeadLetters string
	// BatchSize is the number of items at which a batch is sent. Default: 1,000.
	BatchSize int
	// BatchBytes limits a batch of several records. Default: 1 MiB.
	BatchBytes int
	// InFlight limits the batches that are sent and not acknowledged. Default: 4.
	InFlight int
	// Timeout limits each batch with its retries. Default: Config.Timeout.
	Timeout time.Duration
}

// A ChannelWriter commits writes together with their position in a source, exactly once. Add the
// items of a source record, then call Advance: a batch holds only whole records.
//
// A batch is sent when it is full, so call Flush when the source is idle. A batch that fails ends
// the writer, and every later call returns its error. An invalid argument adds nothing, and a call
// whose context has ended can be repeated. It is not safe for concurrent use.
type ChannelWriter[T any] struct {
	window  *channelWindow
	config  ChannelConfig
	sizeMax int // of the items of one request

	record, batch channelItems
	batchCount    int // the items of batch, where a record without items counts as one
	batchOffset   string
	recordSizes   []int // with dead letters: the writes of each record of batch that has any
	isClosed      bool
}

// OpenChannel opens an ingest channel, which is created if it is new, and fences its previous
// writer. The options apply to all its batches.
func (c *Collection[T]) OpenChannel(ctx context.Context, name string, config ChannelConfig, opts ...Option) (*ChannelWriter[T], error) {
	r := c.request(CommandOpenChannel).set("name", name).with(opts)
	if c.tx != nil {
		err := codeError("UNSUPPORTED", "a channel cannot be part of a transaction")
		c.tx.fail(err, true)
		return nil, err
	} else if config.BatchSize < 0 || config.BatchBytes < 0 || config.InFlight < 0 || config.Timeout < 0 {
		r.reject("a limit is negative: %+v", config)
	} else if name == "" {
		r.reject("the name of the channel is empty")
	}
	batch := r.clone()
	batch.command, batch.spec = CommandChannelWrite, specs[CommandChannelWrite]
	if config.DeadLetters != "" {
		r.err = batch.set("dead_letters", config.DeadLetters).err
	}
	var opened Channel
	var frameSize int
	if err := r.run(ctx, func(c *conn) error {
		f, err := r.roundTrip(ctx, c)
		if frameSize = c.info.MaxFrame; err != nil {
			return err
		}
		return decodeResponse(f.payload, &opened)
	}); err != nil {
		return nil, err
	}
	w := &ChannelWriter[T]{config: config, sizeMax: frameSize - smaller(envelopeSize, frameSize/2)}
	w.config.BatchSize = orDefault(config.BatchSize, bulkCountMax)
	w.config.BatchBytes = smaller(orDefault(config.BatchBytes, bulkSizeMax), w.sizeMax)
	w.config.InFlight = orDefault(config.InFlight, channelInFlight)
	w.window = newChannelWindow(batch.set("owner", opened.Owner), opened, config.Timeout)
	return w, nil
}

// Offset returns the last acknowledged offset, and false if the channel has none.
func (w *ChannelWriter[T]) Offset() (string, bool) {
	if offset := w.window.state().SourceOffset; offset != nil {
		return *offset, true
	}
	return "", false
}

// Written returns the number of items that the channel has written since its creation.
func (w *ChannelWriter[T]) Written() int64 { return w.window.state().Written }

// Rejected returns the number of dead letters that the channel has written since its creation.
func (w *ChannelWriter[T]) Rejected() int64 { return w.window.state().Rejected }

// Insert adds an insert into the collection of the channel.
func (w *ChannelWriter[T]) Insert(document T) error { return w.Add(InsertOp(document)) }

// Add adds an operation to the current record.
func (w *ChannelWriter[T]) Add(op Op) error {
	if err := op.check(int64(w.record.count())); err != nil {
		return err
	}
	return w.add(&w.record.writes, op.encodedFor(w.window.template.client))
}

// Reject adds a dead letter for a record that cannot be turned into a write.
func (w *ChannelWriter[T]) Reject(record any, reason string) error {
	if w.config.DeadLetters == "" {
		return newError(ErrValidation, "Reject needs a channel with DeadLetters")
	}
	encoded, err := codec.Append(nil, M{"record": record, "error": reason}, codec.Plain, depthMax-2)
	if err != nil {
		return newError(ErrValidation, "cannot encode the rejected record").because(err)
	}
	return w.add(&w.record.rejected, encoded)
}

func (w *ChannelWriter[T]) add(list *[]codec.Raw, item codec.Raw) error {
	if err := w.check(); err != nil {
		return err
	} else if w.record.size+len(item) > w.sizeMax || w.record.count() >= channelItemsMax {
		return codeError("TOO_LARGE", "the items between two calls of Advance exceed %d bytes or %d items", w.sizeMax, channelItemsMax)
	}
	*list, w.record.size = append(*list, item), w.record.size+len(item)
	return nil
}

// Advance ends a record: all items so far come from the source up to offset. It waits only while
// too many batches are in flight.
func (w *ChannelWriter[T]) Advance(ctx context.Context, offset string) error {
	if err := w.check(); err != nil {
		return err
	} else if len(offset) > offsetSizeMax || !utf8.ValidString(offset) {
		return newError(ErrValidation, "an offset must be UTF-8 of at most %d bytes", offsetSizeMax)
	}
	size := w.batch.size + w.record.size + recordSizeMax*len(w.recordSizes)
	if size > w.config.BatchBytes || w.batchCount+w.record.count() > channelItemsMax ||
		w.batchCount >= w.config.BatchSize {
		if err := w.send(ctx); err != nil {
			return err
		}
	}
	w.batchCount, w.batchOffset = w.batchCount+orDefault(w.record.count(), 1), offset
	if w.config.DeadLetters != "" && len(w.record.writes) > 0 {
		w.recordSizes = append(w.recordSizes, len(w.record.writes))
	}
	w.batch.take(&w.record)
	if w.batchCount >= w.config.BatchSize || w.batch.size >= w.config.BatchBytes {
		return w.send(ctx)
	}
	return nil
}

// Flush commits everything up to the last Advance.
func (w *ChannelWriter[T]) Flush(ctx context.Context) error {
	if err := w.send(ctx); err != nil {
		return err
	}
	return w.window.wait(ctx, 0)
}

// Close flushes and ends the writer. It fails with ErrValidation if items follow the last Advance.
func (w *ChannelWriter[T]) Close(ctx context.Context) error {
	w.isClosed = true
	if err := w.Flush(ctx); err != nil {
		return err
	} else if count := w.record.count(); count > 0 {
		w.record = channelItems{}
		return newError(ErrValidation, "%d items were not written, because no Advance followed them", count)
	}
	return nil
}

func (w *ChannelWriter[T]) check() error {
	if err := w.window.err(); err != nil || !w.isClosed {
		return err
	}
	return newError(ErrClosed, "the channel writer is closed")
}

func (w *ChannelWriter[T]) send(ctx context.Context) error {
	if w.batchCount == 0 {
		return nil
	} else if err := w.window.wait(ctx, w.config.InFlight-1); err != nil {
		return err
	}
	r := w.window.next().set("source_offset", w.batchOffset)
	if n := len(w.recordSizes); n > 0 && n < len(w.batch.writes) {
		r.set("record_sizes", w.recordSizes)
	}
	w.window.push(ctx, w.batch.addTo(r))
	w.batch.reset()
	w.batchCount, w.recordSizes = 0, w.recordSizes[:0]
	return nil
}

// channelItems are the encoded items of a record or a batch.
type channelItems struct {
	writes, rejected []codec.Raw
	size             int
}

func (s *channelItems) count() int { return len(s.writes) + len(s.rejected) }

func (s *channelItems) reset() { *s = channelItems{writes: s.writes[:0], rejected: s.rejected[:0]} }

// take moves the items of other to the end.
func (s *channelItems) take(other *channelItems) {
	s.writes, s.rejected = append(s.writes, other.writes...), append(s.rejected, other.rejected...)
	s.size += other.size
	other.reset()
}

// addTo sets the items of a request. Plain inserts alone are sent as documents, which is faster.
func (s *channelItems) addTo(r *request) *request {
	r.body = append(make([]byte, 0, len(r.body)+s.size+64), r.body...)
	name, skipped := "documents", len(insertPrefix)
	for _, write := range s.writes {
		if len(write) < skipped || string(write[:skipped]) != insertPrefix {
			name, skipped = "operations", 0
			break
		}
	}
	return r.addEncoded(name, s.writes, skipped).addEncoded("rejected", s.rejected, 0)
}

// addEncoded adds an array of valid values, each without its first bytes, unless it is empty.
func (r *request) addEncoded(name string, values []codec.Raw, skipped int) *request {
	if n := len(values); n > 0 {
		r.names = append(r.names, name)
		r.body = append(codec.AppendString(r.body, name), 0xdd, byte(n>>24), byte(n>>16), byte(n>>8), byte(n))
		for _, value := range values {
			r.body = append(r.body, value[skipped:]...)
		}
	}
	return r
}

func orDefault(value, usual int) int {
	if value == 0 {
		return usual
	}
	return value
}

func smaller(a, b int) int {
	if a < b {
		return a
	}
	return b
}
