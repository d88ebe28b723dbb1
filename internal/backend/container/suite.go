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
	"github.com/fencepost-sim/fencepost/internal/runtime/gcpolicy"
)

// The environment of tests that run on a real MongoDB, too.
const (
	// Which is "local", "local=3", "container" or "container=IMAGE".
	Which = localmongo.KindVariable
	// Address names a replica set by its connection string, in the place of a container.
	Address = localmongo.URIVariable
)

// missing says why there is no MongoDB for these tests.
var missing = fmt.Sprintf("needs a real MongoDB; set %s=local or %s", Which, Address)

// TestMain runs the tests of a package that calls URI, with a server if the environment asks for
// one. Like goleak's, it fails if goroutines are left.
func TestMain(m *testing.M) {
	gcpolicy.CollectSeldom()
	// Who waits for a lease or a driver needs no core. A given -parallel wins: it is read later.
	if err := flag.Set("test.parallel", "8"); err != nil {
		panic(err)
	}
	remove, err := prepare()
	if err != nil && !errors.Is(err, ErrNoDocker) {
		fmt.Fprintf(os.Stderr, "%s: %v\n", Which, err)
		os.Exit(1)
	}
	before := goleak.IgnoreCurrent()
	code := m.Run()
	// The server goes first: the clients that monitor a local one keep starting goroutines.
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
	which, image, _ := strings.Cut(os.Getenv(Which), "=")
	switch {
	case which == "" || os.Getenv(Address) != "":
		return remove, nil
	case which == "local":
		config, err := localmongo.Parse(os.Getenv(Which), 1)
		if err != nil {
			return remove, err
		}
		set, err := localmongo.Start(context.Background(), config)
		if err != nil {
			return remove, err
		}
		return set.Close, os.Setenv(Address, set.URI())
	case which != "container":
		return remove, errors.New("allowed: local, local=3, container, container=IMAGE")
	case image == "":
		image = Image
	}
	uri, end, err := Start(context.Background(), image)
	if err != nil {
		missing = err.Error()
		return remove, err
	}
	return end, os.Setenv(Address, uri)
}

// URI is the connection string of the MongoDB on which a test is to run. Without one the test is
// skipped, and says why.
func URI(t testing.TB) string {
	t.Helper()
	uri := os.Getenv(Address)
	if uri == "" {
		t.Skip("SKIP: " + missing)
	}
	return uri
}
