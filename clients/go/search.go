package nexadb

import (
	"context"

	"nexadb.example/nexadb/internal/codec"
)

// A Hit is a result of a search.
type Hit[T any] struct {
	ID         string      `nexadb:"id,key=IDValue"`
	IDValue    any         `nexadb:"-"` // the key in its own type
	Score      float64     `nexadb:"score"`
	Document   T           `nexadb:"document"`
	Highlights []Highlight `nexadb:"highlights"` // with WithHighlight
	// Text and Vector are the places in the two rankings of a hybrid search; nil if it has none.
	Text   *Ranking `nexadb:"text"`
	Vector *Ranking `nexadb:"vector"`
}

// VectorSearch returns the nearest neighbors of a vector, best first; 10 by default.
//
// Options: WithLimit, WithSkip, WithFilter, WithField, WithMetric, WithMinScore, WithEffort,
// WithEffortPercent, WithExact, WithProjection.
func (c *Collection[T]) VectorSearch(ctx context.Context, vector Vector, opts ...Option) ([]Hit[T], error) {
	return search[T](ctx, c.request(CommandVectorSearch).set("vector", vector).with(opts))
}

// VectorSearchLike is VectorSearch with the vector of a document, which it excludes.
func (c *Collection[T]) VectorSearchLike(ctx context.Context, key any, opts ...Option) ([]Hit[T], error) {
	return search[T](ctx, c.request(CommandVectorSearch).set("like", key).with(opts))
}

// TextSearch returns the best matches of a text query by BM25. It needs a text index.
//
// Options: WithLimit, WithSkip, WithFilter, WithMatch, WithMinScore, WithHighlight, WithProjection.
func (c *Collection[T]) TextSearch(ctx context.Context, text string, opts ...Option) ([]Hit[T], error) {
	return search[T](ctx, c.request(CommandTextSearch).set("text", text).with(opts))
}

// HybridSearch fuses the rankings of a text search and a vector search. It takes their options
// except WithMinScore, and WithWeights, WithCandidates and WithRankConstant.
func (c *Collection[T]) HybridSearch(ctx context.Context, text string, vector Vector, opts ...Option) ([]Hit[T], error) {
	return search[T](ctx, c.request(CommandHybridSearch).set("text", text).set("vector", vector).with(opts))
}

func search[T any](ctx context.Context, r *request) ([]Hit[T], error) {
	raws, err := result[[]Hit[codec.Raw]](ctx, r)
	if err != nil {
		return nil, err
	}
	hits := make([]Hit[T], len(raws))
	for i, raw := range raws {
		document, err := decodeDocument[T](raw.Document)
		if err != nil {
			return nil, err
		}
		hits[i] = Hit[T]{raw.ID, raw.IDValue, raw.Score, document, raw.Highlights, raw.Text, raw.Vector}
	}
	return hits, nil
}
