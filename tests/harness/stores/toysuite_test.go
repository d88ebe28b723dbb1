//go:build fencepost_integration

package stores

// A store for applications, built by the recipe in CONTRIBUTING.md. A request is a line of JSON.

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/tests/internal/storesuite"
)

type toyRequest struct {
	Verb   string // get, put or swap
	Old    int
	Values []storesuite.Value
}

type toyNumbers struct {
	toyStore
	numbers map[string]int
	// isSilent says that it leaves out operation.Access, as a first draft of a backend would.
	isSilent bool
}

func (s *toyNumbers) Open(c backend.Client) backend.Session {
	return &toyNumbersSession{toySession{client: c}, s}
}

func (s *toyNumbers) list() (records []state.Record, _ error) {
	for _, name := range storesuite.Names {
		record := state.New(state.Element, "toy:"+name)
		record.Set(state.KeyField, name)
		record.Set("", fmt.Sprint(s.numbers[name]))
		records = append(records, record)
	}
	return records, nil
}

func (s *toyNumbers) apply(r toyRequest) int {
	current := s.numbers[r.Values[0].Name]
	if r.Verb == "get" {
		return current
	}
	if r.Verb == "swap" && current != r.Old {
		return 0
	}
	for _, v := range r.Values {
		s.numbers[v.Name] = v.Number
	}
	return 1
}

type toyNumbersSession struct {
	toySession
	numbers *toyNumbers
}

func (s *toyNumbersSession) Parse(data []byte) (backend.Request, int, error) {
	line, _, ok := bytes.Cut(data, []byte("\n"))
	if !ok {
		return backend.Request{}, 0, nil
	}
	var r toyRequest
	if err := json.Unmarshal(line, &r); err != nil {
		return backend.Request{}, 0, err
	}
	point := "toy." + r.Verb
	op := operation.At(point)
	if r.Verb == "get" {
		op.Does = operation.Reads
	}
	access := &operation.Access{Target: "toy:" + r.Values[0].Name}
	for _, v := range r.Values {
		access.Add(v.Name, r.Verb != "get")
	}
	access.Complete()
	if !s.numbers.isSilent {
		op.Access = access
	}
	return backend.Request{Point: point, Text: fmt.Sprint(r), Op: &op, Run: func(refused bool) {
		if refused {
			s.client.Reply(backend.Reply{Data: []byte("refused\n"), Error: "refused"})
			return
		}
		answer := s.numbers.apply(r)
		access.IsEmpty = answer == 0
		s.client.Reply(backend.Reply{Data: fmt.Appendln(nil, answer), Text: fmt.Sprint(answer)})
	}}, len(line) + 1, nil
}

type toyAddress string

func (a toyAddress) send(r toyRequest) (answer int, err error) {
	conn, err := net.Dial("tcp", string(a))
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	if err := json.NewEncoder(conn).Encode(r); err != nil {
		return 0, err
	}
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.TrimSpace(line))
}

func (a toyAddress) Read(name string) (int, error) {
	return a.send(toyRequest{Verb: "get", Values: []storesuite.Value{{Name: name}}})
}

func (a toyAddress) Write(values ...storesuite.Value) error {
	_, err := a.send(toyRequest{Verb: "put", Values: values})
	return err
}

func (a toyAddress) WriteIf(old int, values ...storesuite.Value) (bool, error) {
	answer, err := a.send(toyRequest{"swap", old, values})
	return answer == 1, err
}

func toyOfApplications(isSilent bool) storesuite.Store {
	const address = "toy.invalid:1"
	return storesuite.Store{In: func(w *simtest.World) storesuite.Connect {
		store := &toyNumbers{numbers: map[string]int{}, isSilent: isSilent}
		w.Stores().Attach(store, backend.Config{Address: address})
		w.Stores().Lists(state.Store{Name: "the toy", List: store.list})
		return func(*simtest.Process) (storesuite.Client, error) { return toyAddress(address), nil }
	}}
}

func TestSuiteOnTheToy(t *testing.T) {
	twins.NeedRuntime(t)
	storesuite.Run(t, toyOfApplications(false))
}

func TestCallThatSaysNothingConflictsWithEverything(t *testing.T) {
	twins.NeedRuntime(t)
	storesuite.RunRaces(t, toyOfApplications(true))
}
