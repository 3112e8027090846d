package nexadb

import (
	"context"
	"fmt"
	"net"
	"testing"
)

func redirectTo(database, address string, generation int64) M {
	return M{"code": "MOVED", "error": "moved", "database": database, "cluster": []any{address}, "generation": generation}
}

func TestTheRouterIsBoundedAndKeepsTheLatestMove(t *testing.T) {
	t.Parallel()
	r := &open(t, "nexadb://home", func(config *Config) {
		config.DialContext = func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }
	}).router
	follow := func(database, address string, generation int64) error {
		_, _, err := r.follow(&Error{Details: redirectTo(database, address, generation)}, nil)
		return err
	}
	ok(t, follow("shop", "host1", 2))
	ok(t, follow("shop", "home", 1))
	equal(t, r.ownerOf("shop") == r.clusters[1], true)
	fails(t, follow("shop", "not a host", 3), ErrProtocol)
	for i := 1; i < clustersMax; i++ {
		ok(t, follow("shop", fmt.Sprint("host", i), 3))
	}
	fails(t, follow("shop", "beyond", 3), ErrServer, "256 clusters")
	for i := 0; i < routesMax+10; i++ {
		r.remember(fmt.Sprint("d", i), route{owner: r.home})
	}
	count := 0
	r.routes.Range(func(_, _ any) bool { count++; return true })
	equal(t, count, routesMax)
}
