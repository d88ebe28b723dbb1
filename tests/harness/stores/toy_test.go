//go:build fencepost_integration

package stores

// A backend that the simulator and the search know nothing about. It shows all that a new store
// needs: its injection points, a fault with its definition and its effect, and a protocol.

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

const bitRot faults.Kind = "toy-bit-rot"

func init() {
	backend.Register(faultspec.Store{Name: "toy", Title: "the toy", Model: faultspec.Keys}, faults.Entry{Kind: bitRot, What: "a read returns damaged data", Positions: []faults.Position{faults.Before}})
	injection.Define(injection.Definition{
		Cause: injection.FailedCall,
		Kind:  bitRot,
		Needs: injection.Requirement{What: "a read of the toy store", Holds: injection.And(injection.Of("toy"), injection.Doing(operation.Reads))},
		Tries: []injection.Try{{Position: faults.Before, At: injection.Call}},
	})
}

// toyStore holds one value. A request is a line: the new value, or nothing to read it.
type toyStore struct{ value string }

func (s *toyStore) Open(c backend.Client) backend.Session { return &toySession{s, c} }
func (*toyStore) Settle() (next time.Time)                { return next }
func (*toyStore) Failover(faults.Fault)                   {}
func (*toyStore) Close()                                  {}

type toySession struct {
	store  *toyStore
	client backend.Client
}

func (*toySession) Hangup() {}
func (*toySession) Abort()  {}

func (s *toySession) Parse(data []byte) (backend.Request, int, error) {
	line, _, complete := bytes.Cut(data, []byte("\n"))
	if !complete {
		return backend.Request{}, 0, nil
	}
	point, does, written := "toy.get", operation.Reads, string(line)
	if written != "" {
		point, does = "toy.put", operation.Writes
	}
	op := operation.At(point)
	op.Does = does
	return backend.Request{Point: point, Text: point, Op: &op, Run: func(bool) {
		if written != "" {
			s.store.value = written
		}
		answer := s.store.value
		if _, rots := s.client.Injected(bitRot); rots {
			answer = "?" + answer[1:]
		}
		s.client.Reply(backend.Reply{Data: []byte(answer + "\n"), Text: answer})
	}}, len(line) + 1, nil
}

// toyClient stores a word twice in one value. With verify, it reads again until both agree.
func toyClient(verify bool) func(*simtest.World) {
	return func(w *simtest.World) {
		w.Stores().Attach(&toyStore{}, backend.Config{Address: "toy.invalid:1"})
		wrong := w.Never("a read returns what was written")
		w.Go("client", func(_ context.Context, p *simtest.Process) error {
			conn, err := net.Dial("tcp", "toy.invalid:1")
			if err != nil {
				return err
			}
			replies := bufio.NewReader(conn)
			for request := "word word"; ; request = "" {
				fmt.Fprintln(conn, request)
				reply, err := replies.ReadString('\n')
				if err != nil {
					return err
				}
				if words := strings.Fields(reply); request == "" && (!verify || words[0] == words[1]) {
					if words[0] != "word" {
						wrong.Saw(p, words[0])
					}
					return nil
				}
			}
		})
	}
}

func TestABackendBringsItsOwnFault(t *testing.T) {
	t.Run("faulty", func(t *testing.T) {
		if found := twins.Fails(t, "a read returns", toyClient(false)); !strings.Contains(found, "fault toy-bit-rot process=client point=toy.get") {
			t.Error(found)
		}
	})
	t.Run("fixed", func(t *testing.T) {
		if report := twins.Passes(t, toyClient(true)); report.Tried[bitRot] == 0 {
			t.Errorf("tried only %v", report.Tried)
		}
	})
}

func TestAFaultOfAnotherBackendIsReported(t *testing.T) {
	twins.NeedRuntime(t)
	for fault, needs := range map[string]string{
		"toy-bit-rot point=toy.put":             "a read of the toy store",
		"slow-database point=toy.get span=1s":   "a process that uses MongoDB",
		"failover point=toy.get span=1s":        "a world that uses MongoDB",
		"write-conflict point=toy.put":          "a MongoDB command",
		"slow-commit point=toy.put span=1s":     "a PostgreSQL statement",
		"half-open point=toy.get span=1s":       "the point net.send.",
		"lose-reply point=toy.put occurrence=1": "",
	} {
		report, err := simtest.Explore(simtest.Options{Plan: fault}, toyClient(true))
		if err != nil {
			t.Fatal(err)
		}
		if _, got, _ := strings.Cut(strings.Join(report.Ineffective, ""), "it needs "); got != needs || len(report.NotTriggered) > 0 {
			t.Errorf("%s needs %q, want %q; not triggered: %v", fault, got, needs, report.NotTriggered)
		}
	}
}
