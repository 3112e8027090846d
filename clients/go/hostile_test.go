package nexadb

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"
)

// TestHostile is not parallel, so that no other test adds to the memory that it measures.
func TestHostile(t *testing.T) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	t.Cleanup(func() {
		if runtime.ReadMemStats(&after); after.Sys-before.Sys > 64<<20 {
			t.Errorf("the process grew by %d MiB", (after.Sys-before.Sys)>>20)
		}
	})
	for _, c := range loadCases(t, "hostile.json") {
		c := c
		t.Run(text(c["name"]), func(t *testing.T) {
			t.Parallel()
			playHostile(t, c)
		})
	}
}

func playHostile(t *testing.T, c M) {
	peer := exec.Command("python3", "-I", "-S", "../conformance/hostile.py", text(c["scenario"]))
	input, output := must(peer.StdinPipe()), must(peer.StdoutPipe())
	ok(t, peer.Start())
	defer func() {
		_ = peer.Process.Kill()
		_ = peer.Wait()
	}()
	ports := strings.Fields(try(bufio.NewReader(output).ReadString('\n'))(t))[1:]
	seeds := "127.0.0.1:" + strings.Join(ports, ",127.0.0.1:")

	options, query := object(c["options"]), url.Values{}
	for name, value := range options {
		if name != "username" && name != "password" {
			query.Set(name, fmt.Sprint(value))
		}
	}
	client := open(t, "nexadb://"+seeds+"?"+query.Encode(), func(config *Config) {
		config.Username, config.Password = text(options["username"]), Secret(text(options["password"]))
	})
	lastAnswer := int64(0)
	for _, each := range list(c["steps"]) {
		step := object(each)
		started := time.Now()
		arguments := M{
			"op": step["op"], "collection": "c", "key": "k", "data": M{"n": 1}, "field": "n", "take": step["take"],
			"filters": M{},
		}
		if step["op"] == "bulk" {
			put := func(v string) M { return M{"op": "put", "key": "k", "data": M{"v": v}} }
			arguments["operations"], arguments["times"], arguments["batchSize"] = []any{put("first"), put("second")}, 1, 1
		}
		result, err := runner{t: t, client: client}.perform(arguments)
		if took := time.Since(started); took > time.Duration(integer(step["within"]))*time.Millisecond {
			t.Errorf("%s took %v", step["op"], took)
		}
		switch {
		case err != nil:
			kind := errors.New(fmt.Sprint("one of ", step["kinds"]))
			for _, name := range list(step["kinds"]) {
				if errors.Is(err, kinds[text(name)]) {
					kind = kinds[text(name)]
				}
			}
			fails(t, err, kind, text(step["mentions"]))
			if step["progress"] != nil {
				equal(t, integer(result), integer(step["progress"]))
			}
		case step["answered"] == true:
			equal(t, object(result)["_id"], "k")
			// A late or repeated response would have an id that is not new. Ids restart with a connection.
			answer := object(result)["answers"].(int64)
			if answer%batchSizeMax != 0 || answer <= lastAnswer && c["scenario"] != "last words behind the answer" {
				t.Errorf("got the response to request %d after that to %d", answer, lastAnswer)
			}
			lastAnswer = answer
		case step["kinds"] != nil:
			t.Errorf("%s succeeded", step["op"])
		case step["expect"] != nil:
			equal(t, integer(result), integer(step["expect"]))
		case step["take"] != nil:
			equal(t, len(result.([]M)), integer(step["take"]))
		}
	}
	client.Close()
	var stats struct{ Open, Requests int }
	lines := json.NewDecoder(output)
	eventually(t, "the connections to close", func() bool {
		try(input.Write([]byte("\n")))(t)
		ok(t, lines.Decode(&stats))
		return stats.Open == 0
	})
	if limit := c["requestsAtMost"]; limit != nil && stats.Requests > integer(limit) {
		t.Errorf("the node got %d requests, more than %v", stats.Requests, limit)
	}
}
