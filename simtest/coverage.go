package simtest

import (
	"bytes"
	"encoding/json"
	"flag"
	"os/exec"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/unreached"
)

// hasSearched says that a Check has run a search.
var hasSearched atomic.Bool

// functionsOf returns the addresses of a workload's functions, which tell where its source is.
func functionsOf(load Workload) (all []uintptr) {
	for _, op := range load.Ops {
		all = append(all, reflect.ValueOf(op).Pointer())
	}
	return all
}

// logOmissions says what the workloads of a passing search leave out. It runs the go command, so it
// does that only if someone will read the log.
func (s subject) logOmissions(t testing.TB) {
	t.Helper()
	in := s.seen.scope.Load()
	if in == nil || len(in.operations) == 0 || !testing.Testing() || !flag.Parsed() || !testing.Verbose() {
		return
	}
	var files []string
	for _, pc := range append(slices.Clone(in.operations), reflect.ValueOf(s.build).Pointer()) {
		file, _ := runtime.FuncForPC(pc).FileLine(pc)
		if file = filepath.Base(file); strings.HasSuffix(file, "_test.go") && !slices.Contains(files, file) {
			files = append(files, file) // a test runs in the folder of its package
		}
	}
	omitted, err := unreached.Omitted(files, packagesUnderTest)
	if err != nil {
		t.Log("cannot say what the workload leaves out:", err)
	}
	if text := omitted.String(); text != "" {
		t.Log(strings.TrimSpace(text))
	}
}

// packagesUnderTest leaves out the standard library, and what only serves to write a test.
func packagesUnderTest(paths []string) (all []unreached.Package, err error) {
	tools := []string{strings.TrimSuffix(reflect.TypeFor[Options]().PkgPath(), "simtest"), "github.com/stretchr/", "github.com/google/go-cmp/", "pgregory.net/"}
	paths = slices.DeleteFunc(paths, func(path string) bool {
		host, _, _ := strings.Cut(path, "/")
		return slices.ContainsFunc(tools, func(tool string) bool { return strings.HasPrefix(path, tool) }) || host == "C"
	})
	if len(paths) == 0 {
		return nil, nil
	}
	out, err := exec.Command("go", append([]string{"list", "-e", "-find", "-json=Dir,GoFiles,Standard"}, paths...)...).Output()
	for list := json.NewDecoder(bytes.NewReader(out)); err == nil && list.More(); {
		var p struct {
			unreached.Package
			Standard bool
		}
		if err = list.Decode(&p); !p.Standard {
			all = append(all, p.Package)
		}
	}
	return all, err
}
