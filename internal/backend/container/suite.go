package container

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
)

// Environment variables of tests that also run on a real MongoDB.
const (
	// KindVariable is "local", "local=3", "container" or "container=IMAGE".
	KindVariable = localmongo.KindVariable
	// URIVariable is the connection string of an existing replica set, to use instead of a
	// container.
	URIVariable = localmongo.URIVariable
)

// skipReason says why there is no MongoDB for these tests.
var skipReason = fmt.Sprintf("needs a real MongoDB; set %s=local or %s", KindVariable, URIVariable)

// TestMain runs the tests of a package that calls URI, with a server if the environment asks for
// one. It fails if goroutines leak.
func TestMain(m *testing.M) {
	gcpolicy.CollectSeldom()
	// These tests mostly wait for leases and the driver, so more can run than there are cores. An
	// explicit -parallel is parsed later, and wins.
	if err := flag.Set("test.parallel", "8"); err != nil {
		panic(err)
	}
	remove, err := prepare()
	if err != nil && !errors.Is(err, ErrNoDocker) {
		fmt.Fprintf(os.Stderr, "%s: %v\n", KindVariable, err)
		os.Exit(1)
	}
	before := goleak.IgnoreCurrent()
	code := m.Run()
	// Stop the server first: the clients that monitor a local one keep starting goroutines.
	if err = remove(); err == nil && code == 0 {
		err = goleak.Find(before, goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"),
			goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop")) // Docker's client
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func prepare() (remove func() error, err error) {
	remove = func() error { return nil }
	kind, image, _ := strings.Cut(os.Getenv(KindVariable), "=")
	switch {
	case kind == "" || os.Getenv(URIVariable) != "":
		return remove, nil
	case kind == "local":
		config, err := localmongo.Parse(os.Getenv(KindVariable), 1)
		if err != nil {
			return remove, err
		}
		set, err := localmongo.Start(context.Background(), config)
		if err != nil {
			return remove, err
		}
		return set.Close, os.Setenv(URIVariable, set.URI())
	case kind != "container":
		return remove, errors.New("must be local, local=3, container or container=IMAGE")
	case image == "":
		image = Image
	}
	uri, removeContainer, err := Start(context.Background(), image)
	if err != nil {
		skipReason = err.Error()
		return remove, err
	}
	return removeContainer, os.Setenv(URIVariable, uri)
}

// URI returns the connection string of the test server. If there is none, it skips the test with
// the reason.
func URI(t testing.TB) string {
	t.Helper()
	uri := os.Getenv(URIVariable)
	if uri == "" {
		t.Skip("SKIP: " + skipReason)
	}
	return uri
}
