//go:build fencepost_integration

package idempotency_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func dependencies(t *testing.T, packages ...string) []string {
	t.Helper()
	out, err := exec.Command("go", append([]string{"list", "-deps"}, packages...)...).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.Fields(string(out))
}

// programs lists sets of imports, and the packages that they must not link. A trailing slash
// matches a whole subtree.
var programs = []struct {
	name      string
	imports   []string
	forbidden []string
}{
	{"the guard alone", []string{"."}, []string{
		"github.com/redis/", "github.com/jackc/", mongoDriver, "google.golang.org/grpc",
		"github.com/fencepost-sim/fencepost/internal/protocol/redisport", enginePath + "/idempotency/once",
	}},
	{"HTTP with Redis", []string{"./httpidem", "./redisstore", "./lease"}, []string{
		"github.com/jackc/", "github.com/go-chi/", mongoDriver, "google.golang.org/grpc", enginePath + "/idempotency/once",
	}},
	{"events in PostgreSQL", []string{"./durable"}, []string{
		"github.com/redis/", mongoDriver, "google.golang.org/grpc", enginePath + "/idempotency/once",
	}},
	{"a function, a webhook, a consumer", []string{"./once", "./redisstore"}, []string{
		"google.golang.org/grpc", "github.com/jackc/", mongoDriver,
	}},
	// A user's first test compiles its imports twice, and these are among the slowest.
	{"a test in the simulator", []string{"../../simtest"}, []string{
		"github.com/redis/", "github.com/jackc/", "github.com/alicebob/", "google.golang.org/grpc", "database/sql", "go/types",
	}},
}

const mongoDriver = "go.mongodb.org/mongo-driver/v2/mongo"

const enginePath = "github.com/fencepost-sim/fencepost/engine"

func TestProgramLinksOnlyWhatItUses(t *testing.T) {
	for _, program := range programs {
		linked := dependencies(t, program.imports...)
		if len(linked) < 50 {
			t.Errorf("%s links only %d packages: the list is none", program.name, len(linked))
		}
		for _, imported := range linked {
			for _, unwanted := range program.forbidden {
				if imported == unwanted || strings.HasSuffix(unwanted, "/") && strings.HasPrefix(imported, unwanted) {
					t.Errorf("%s links %s", program.name, imported)
				}
			}
		}
	}
}

// Only direct imports count, not those of package idempotency.
func TestHTTPMiddlewareImportsNothingButTheStandardLibrary(t *testing.T) {
	const root = "github.com/fencepost-sim/fencepost/engine/"
	out, err := exec.Command("go", "list", "-f", `{{join .Imports "\n"}}`, "./httpidem").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, imported := range strings.Fields(string(out)) {
		first, _, _ := strings.Cut(imported, "/")
		if strings.Contains(first, ".") && !strings.HasPrefix(imported, root+"idempotency") && imported != root+"host" {
			t.Errorf("httpidem imports %s", imported)
		}
	}
	if !strings.Contains(string(out), "net/http") {
		t.Errorf("the list is not one of imports: %s", out)
	}
}

func TestMiddlewareDoesNotUseComputeKey(t *testing.T) {
	for _, folder := range []string{"httpidem", "grpcidem"} {
		files, err := filepath.Glob(filepath.Join(folder, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(string(text), "ComputeKey") && !strings.HasSuffix(file, "_test.go") {
				t.Errorf("%s uses ComputeKey", file)
			}
		}
	}
}
