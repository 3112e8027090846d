//go:build go1.23

package nexadb

import "testing"

func TestIteratorsWorkWithRange(t *testing.T) {
	c := fresh[item](t)
	stream := try(c.Watch(ctx))(t)
	defer stream.Close()
	fill(t, c, 100)
	documents := c.Find(ctx, nil, WithSort("n"), WithBatchSize(2)).All()
	sum := 0
	for document, err := range documents {
		if ok(t, err); document.N == 4 {
			break
		}
		sum += document.N
	}
	equal(t, sum, 6)
	for change, err := range stream.All(within(t, patience)) {
		if ok(t, err); change.Key == "k99" {
			break
		}
	}
	stream.Close()
	p := c.Pipeline()
	p.Get("k7")
	ok(t, p.Exec(ctx))
	for document, err := range p.All() {
		ok(t, err)
		sum += document.N
	}
	equal(t, sum, 13)
	eventually(t, "the break to close the cursor", isIdle(c.client))
}
