package rules

import (
	"go/doc/comment"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// forUsers are the packages that other programs import.
var forUsers = []string{
	"engine", "engine/store/mongostore",
	"engine/idempotency", "engine/idempotency/claims", "engine/idempotency/durable", "engine/idempotency/engineidem",
	"engine/idempotency/enginepg", "engine/idempotency/grpcidem", "engine/idempotency/httpidem", "engine/idempotency/idemtest",
	"engine/idempotency/lease", "engine/idempotency/metrics", "engine/idempotency/once", "engine/idempotency/redisstore",
	"engine/idempotency/redistest", "engine/idempotency/enginemongo", "engine/idempotency/mongoclaims",
	"engine/operate", "engine/operate/console", "simtest/simmongo", "simtest/simredis", "simtest/simpostgres", "simtest/simmysql",
	"mongotest", "reports", "sim", "simtest", "simtest/mongov1",
}

// TestTheDocumentationOfAPackageBeginsWithAnExample looks at what "go doc" prints first.
func TestTheDocumentationOfAPackageBeginsWithAnExample(t *testing.T) {
	for _, name := range forUsers {
		if text := packageDoc(t, name); !beginsWithCode(text) {
			t.Errorf("%s: code must follow the first paragraph or the second:\n%s", name, text)
		}
	}
	if beginsWithCode("Package x is.\n\nA.\n\nB.\n\n\tcode()\n") {
		t.Error("late code counts as early")
	}
}

func packageDoc(t *testing.T, name string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("../../..", name, "*.go"))
	if err != nil || len(files) == 0 {
		t.Fatalf("%s: %d files, %v", name, len(files), err)
	}
	for _, file := range files {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		if text := parsed.Doc.Text(); strings.HasPrefix(text, "Package ") {
			return text
		}
	}
	return ""
}

func beginsWithCode(text string) bool {
	begin := new(comment.Parser).Parse(text).Content
	return slices.ContainsFunc(begin[:min(3, len(begin))], func(b comment.Block) bool {
		_, is := b.(*comment.Code)
		return is
	})
}
