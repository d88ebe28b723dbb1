package localmongo

import (
	"os"
	"strings"
	"testing"
)

// Environment variables of tests that also run on a real MongoDB.
const (
	// KindVariable is "local" (one member) or "local=3". Package realmongo also accepts "container"
	// and "container=IMAGE".
	KindVariable = "FENCEPOST_MONGODB"
	// URIVariable names an existing test server, and wins over KindVariable. It is not the variable
	// of the fencepost command, which operators point at production.
	URIVariable = "FENCEPOST_TEST_MONGODB_URI"
)

// Requested reports whether the environment asks for a server that URI can provide.
func Requested() bool {
	return os.Getenv(URIVariable) != "" || strings.HasPrefix(os.Getenv(KindVariable), "local")
}

// URI returns the server that the environment asks for. A local one lasts until t ends. The test
// is skipped if none is requested, and fails if the requested one cannot start.
func URI(t testing.TB) string {
	t.Helper()
	if uri := os.Getenv(URIVariable); uri != "" {
		return uri
	}
	return ForTest(t, Config{}).URI()
}

// ForTest starts a replica set for t alone, if FENCEPOST_MONGODB asks for local servers.
func ForTest(t testing.TB, config Config) *Set {
	t.Helper()
	kind := os.Getenv(KindVariable)
	if !strings.HasPrefix(kind, "local") {
		t.Skipf("SKIP: needs a real MongoDB; set %s=local", KindVariable)
	}
	requested, err := Parse(kind, 1)
	if err != nil {
		t.Fatalf("%s: %v", KindVariable, err)
	}
	if config.Members == 0 {
		config.Members = requested.Members
	}
	set, err := Start(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := set.Close(); err != nil {
			t.Error(err)
		}
	})
	return set
}
