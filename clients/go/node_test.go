package nexadb

import (
	"testing"
	"time"
)

func TestACallForOneNodeGoesToTheLeaderOrToTheNamedOne(t *testing.T) {
	s := play(t, "leader,follower")
	for role, opts := range map[string][]Option{"leader": nil, "follower": {WithNode("follower")}} {
		var listed ListOperationsResult
		wait := s.start(func() (err error) {
			listed, err = s.items.client.ListOperations(ctx, opts...)
			return err
		})
		request := s.next()
		equal(t, request.role, role)
		request.succeed(M{"operations": []M{{"id": 7, "user": nil}}})
		ok(t, wait())
		equal(t, listed.Node, role+":6970")

		wait = s.start(func() error {
			return errOf(s.items.client.KillOperation(ctx, listed.Operations[0].ID, WithNode(listed.Node)))
		})
		request = s.next()
		equal(t, []any{request.role, request.fields["operation"]}, []any{role, int64(7)})
		request.succeed(M{"killed": true})
		ok(t, wait())
	}
}

func TestNoOtherNodeStandsInForTheNamedOne(t *testing.T) {
	client := play(t, "leader").items.client
	fails(t, errOf(client.SlowQueries(within(t, 50*time.Millisecond), WithNode("elsewhere:1"))), ErrTimeout, "elsewhere:1")
	for _, opts := range [][]Option{
		{WithNode("")}, {WithNode("not a host")}, {WithNode("leader"), WithNode("leader")},
		{WithNode("leader"), WithReadPreference(Secondary)},
	} {
		fails(t, errOf(client.SlowQueries(ctx, opts...)), ErrValidation, "node")
	}
	fails(t, errOf(client.ListUsers(ctx, WithNode("leader"))), ErrValidation, "node")
}
