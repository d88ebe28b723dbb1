// Package realmongo gives all tests of a package one real MongoDB, if the environment asks for it.
package realmongo

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
)

// skipReason says why there is no MongoDB for these tests.
var skipReason = fmt.Sprintf("needs a real MongoDB; set %s=local or %s", localmongo.KindVariable, localmongo.URIVariable)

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
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", localmongo.KindVariable, err)
		os.Exit(1)
	}
	before := goleak.IgnoreCurrent()
	code := m.Run()
	// Stop the server first: the clients that monitor a local one keep starting goroutines.
	if err = remove(); err == nil && code == 0 {
		err = goleak.Find(before)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func prepare() (remove func() error, err error) {
	remove = func() error { return nil }
	kind, image, _ := strings.Cut(os.Getenv(localmongo.KindVariable), "=")
	switch {
	case kind == "" || os.Getenv(localmongo.URIVariable) != "":
		return remove, nil
	case kind == "local":
		config, err := localmongo.Parse(os.Getenv(localmongo.KindVariable), 1)
		if err != nil {
			return remove, err
		}
		set, err := localmongo.Start(context.Background(), config)
		if err != nil {
			return remove, err
		}
		return set.Close, os.Setenv(localmongo.URIVariable, set.URI())
	case kind != "container":
		return remove, errors.New("must be local, local=3, container or container=IMAGE")
	}
	return startContainer(image)
}

// startContainer runs the program in serve. A user's go mod tidy loads what our tests import, and
// Docker's client would bring dozens of modules and a recent OpenTelemetry.
func startContainer(image string) (remove func() error, err error) {
	none := func() error { return nil }
	command := exec.Command("go", "run", "github.com/fencepost-sim/fencepost/internal/testutil/realmongo/serve", image)
	command.Stderr = os.Stderr
	input, errInput := command.StdinPipe()
	output, errOutput := command.StdoutPipe()
	if err := errors.Join(errInput, errOutput); err != nil {
		return none, err
	}
	if err := command.Start(); err != nil {
		return none, err
	}
	remove = func() error { return errors.Join(input.Close(), command.Wait()) }
	line, err := bufio.NewReader(output).ReadString('\n')
	if err != nil {
		return none, fmt.Errorf("the container did not start: %w", cmp.Or(command.Wait(), err))
	}
	if line = strings.TrimSpace(line); !strings.HasPrefix(line, "mongodb://") {
		skipReason = line
		return none, command.Wait()
	}
	return remove, os.Setenv(localmongo.URIVariable, line)
}

// URI returns the connection string of the test server. If there is none, it skips the test with
// the reason.
func URI(t testing.TB) string {
	t.Helper()
	uri := os.Getenv(localmongo.URIVariable)
	if uri == "" {
		t.Skip("SKIP: " + skipReason)
	}
	return uri
}
