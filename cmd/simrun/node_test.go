//go:build fencepost_integration

package main

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"reflect"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// node runs a step of testdata/node/client.js and decodes what it prints.
func node(t *testing.T, folder, uri, step string, argument, result any) {
	t.Helper()
	input, err := bson.MarshalExtJSON(bson.D{{Key: "x", Value: argument}}, true, false)
	if err != nil {
		t.Fatal(err)
	}
	text := strings.TrimSuffix(strings.TrimPrefix(string(input), `{"x":`), "}")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, "node", "client.js", uri, step, text)
	command.Dir = folder
	var stderr strings.Builder
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		t.Fatalf("node client.js %s: %v\n%s", step, err, stderr.String())
	}
	if err := json.Unmarshal(out, result); err != nil {
		t.Fatalf("node client.js %s printed %q: %v", step, out, err)
	}
}

// TestNodesDriver runs the operations of the engine's TypeScript replicas against simrun serve,
// using MongoDB's Node driver. It installs the driver, so it is opt-in:
//
//	FENCEPOST_NODE=1 go test -tags fencepost_integration ./cmd/simrun -run Node -v
func TestNodesDriver(t *testing.T) {
	if os.Getenv("FENCEPOST_NODE") == "" {
		t.Skip("SKIP: FENCEPOST_NODE is not set; with it, npm installs MongoDB's driver for Node, and it is run against simrun serve")
	}
	folder := t.TempDir()
	if err := os.CopyFS(folder, os.DirFS("testdata/node")); err != nil {
		t.Fatal(err)
	}
	install := exec.CommandContext(t.Context(), "npm", "install", "--no-audit", "--no-fund")
	install.Dir = folder
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("npm install: %v\n%s", err, out)
	}
	// The first getMore is lost, so the stream must resume on another connection. A newly started
	// driver rediscovers the server only at its next heartbeat, after 10 s.
	uri, stderr := startServer(t, "--faults", planFile(t, "lose-request command=getMore collection=events"))
	client := connect(t, uri)

	t.Run("creates the engine's indexes", func(t *testing.T) {
		wanted := engineIndexes(t, client)
		var listed map[string][]map[string]any
		node(t, folder, uri, "indexes", wanted, &listed)
		for _, w := range wanted {
			name := w[0].Value.(string)
			engines, nodes := indexesByName(t, client, "app", name), indexesByName(t, client, "node", name)
			if !reflect.DeepEqual(engines, nodes) {
				t.Errorf("%s: the engine made %v, node %v", name, engines, nodes)
			}
			if len(listed[name]) != len(w[1].Value.(bson.A))+1 {
				t.Errorf("%s: node lists %v", name, listed[name])
			}
		}
	})
	t.Run("resumes a change stream with its token", func(t *testing.T) {
		var watched struct {
			Token map[string]any
			Key   int
		}
		node(t, folder, uri, "watch", nil, &watched)
		var resumed struct{ Keys []int }
		node(t, folder, uri, "resume",
			bson.D{{Key: "token", Value: watched.Token}, {Key: "count", Value: 2}, {Key: "insertAt", Value: 1}}, &resumed)
		if n := strings.Count(stderr.String(), "fault lose-request getMore"); n != 1 {
			t.Errorf("%d requests for events were lost; want 1: %s", n, stderr)
		}
		if watched.Key != 1 || !reflect.DeepEqual(resumed.Keys, []int{2, 3}) {
			t.Errorf("saw %d, and after a restart of the client with the token %v; want 1, and then 2 and 3", watched.Key, resumed.Keys)
		}
	})
	t.Run("does what it does on MongoDB", func(t *testing.T) { testProgramsInNode(t, folder, uri) })
	t.Run("commits and aborts transactions", func(t *testing.T) {
		var accounts []map[string]any
		node(t, folder, uri, "transaction", nil, &accounts)
		want := []map[string]any{{"_id": "a"}, {"_id": "b", "n": 1.0}}
		if !reflect.DeepEqual(accounts, want) {
			t.Errorf("accounts %v; want %v", accounts, want)
		}
	})
}

func testProgramsInNode(t *testing.T, folder, uri string) {
	for _, d := range differences {
		var result any
		node(t, folder, uri, "difference", d.name, &result)
		if got, err := json.Marshal(result); err != nil || string(got) != d.want {
			t.Errorf("%s: got %s, %v; want %s", d.name, got, err, d.want)
		}
	}
}
