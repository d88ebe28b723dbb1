package main

import (
	"path/filepath"
	"slices"
	"strings"
)

const harness = "github.com/fencepost-sim/fencepost"

// policy says how much of a package is isolated.
type policy struct {
	// shared packages keep their variables. Their test files are still rewritten.
	shared bool
	// only lists the isolated variables, if not all are. Of the init functions, none is repeated.
	only []string
	// always marks a package that every program initializes: a shared one may be using it.
	always bool
	std    bool
}

// std lists the packages of the standard library that hold a program's settings or registries, or
// use those of another. The rest hold only constants and caches.
var std = map[string]policy{
	"os":                {always: true, only: []string{"Args"}},
	"flag":              {always: true},
	"log":               {always: true},
	"log/slog":          {always: true},
	"database/sql":      {always: true, only: []string{"drivers", "driversMu"}},
	"net/http":          {always: true, only: httpDefaults},
	"net/http/httputil": {only: []string{}},
	"net/http/pprof":    {},
	"net/rpc":           {},
	"expvar":            {},
	"encoding/gob":      {},
	"archive/zip":       {},
	"image":             {only: []string{"formatsMu", "atomicFormats"}},
	"image/gif":         {},
	"image/jpeg":        {},
	"image/png":         {},
	"runtime/pprof":     {only: []string{"profiles"}},
}

var httpDefaults = []string{"DefaultClient", "DefaultTransport", "DefaultServeMux", "defaultServeMux"}

// sharedModules hold no state of a program: they describe the machine, belong to the test, or are
// patched. ../README.md lists them with that rule.
var sharedModules = []string{
	harness,
	"go.mongodb.org/mongo-driver", // the harness installs its dialer there
	"golang.org/x/sys", "github.com/klauspost/cpuid", "github.com/bytedance/sonic",
	"github.com/segmentio/kafka-go/protocol", // constant codecs, which are slow to build
	"github.com/stretchr/testify", "github.com/testcontainers", "go.uber.org/goleak", "pgregory.net/rapid",
}

// subjects are the folders of the harness's module that hold programs under test.
var subjects = []string{
	harness + "/examples",
	harness + "/tests/harness/programs",
	harness + "/tests/thirdparty/knownbugs",
	harness + "/tests/thirdparty/libraries",
	harness + "/tests/thirdparty/nats",
	harness + "/tests/thirdparty/queues",
}

func policyFor(c *compilation) policy {
	path := c.path
	if slices.Contains(c.flags, "-std") {
		p, listed := std[path]
		p.std, p.shared = true, !listed
		return p
	}
	below := func(root string) bool { return strings.HasPrefix(strings.TrimSuffix(path, "_test")+"/", root+"/") }
	shared := slices.ContainsFunc(sharedModules, below) && !slices.ContainsFunc(subjects, below)
	return policy{shared: shared || path == "main"} // that path is of the package that go test generates
}

func (p policy) ignores(files []string) bool {
	return p.shared && (p.std || !slices.ContainsFunc(files, isTest))
}

func isTest(name string) bool { return strings.HasSuffix(name, "_test.go") }

// isolateTests is a compiler flag for the rewriter alone. simrun stress sets it for the tested
// packages, so that Go's build cache keeps the two results apart.
const isolateTests = "-fencepost-isolate-tests"

// sharesFile reports whether all processes share the variables of a file, as those of a test.
func (c *compilation) sharesFile(name string) bool { return isTest(name) && !c.isolatesTests }

// isToolFile reports whether cgo, the coverage tool or simrun mutate made the file. Its variables
// are theirs.
func isToolFile(name string) bool {
	name = filepath.Base(name)
	return strings.HasPrefix(name, "_cgo_") || name == "covervars.go" || name == "fencepost_mutation.go"
}

// isDependency reports whether a folder belongs to a downloaded, vendored or patched module.
func isDependency(folder string) bool {
	path := filepath.ToSlash(folder)
	return slices.ContainsFunc([]string{"@v", "/vendor/", "/fencepost/overlay/"}, func(part string) bool {
		return strings.Contains(path, part)
	})
}
