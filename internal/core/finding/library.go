package finding

// The line of another module that has decided to issue a command.

import (
	"path"
	"runtime"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// clients are the packages that only pass on the commands of their callers.
var clients = []string{
	"github.com/redis/go-redis", "github.com/go-redis/redis", "github.com/gomodule/redigo", "github.com/garyburd/redigo",
	"github.com/mediocregopher/radix", "github.com/redis/rueidis", "github.com/valkey-io/valkey-go",
	"github.com/jackc", "github.com/lib/pq", "github.com/jmoiron/sqlx", "github.com/uptrace/bun", "gorm.io", "entgo.io",
	"github.com/segmentio/kafka-go", "github.com/IBM/sarama", "github.com/Shopify/sarama", "github.com/twmb/franz-go",
	"github.com/go-sql-driver", "go.opentelemetry.io", "golang.org/x",
}

// Library returns the innermost line that has led to the command at a journal index, if that is in
// a dependency other than the store's client. Its file is named with its package, as in
// "work/worker.go".
func (c *Callers) Library(event int) (Line, bool) {
	frames := runtime.CallersFrames(c.stacks[event])
	for more := len(c.stacks[event]) > 0; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if _, own := fileOf(frame); own {
			break
		}
		if !isLibrary(frame) {
			continue
		}
		function := path.Base(frame.Function)
		folder, _, _ := strings.Cut(path.Base(path.Dir(frame.File)), "@")
		if isMajorVersion(folder) {
			folder = path.Base(path.Dir(path.Dir(frame.File)))
		}
		return Line{File: folder + "/" + path.Base(frame.File), Line: frame.Line, Function: function}, true
	}
	return Line{}, false
}

// isLibrary also holds for an application whose test has a module of its own. Its path may lack a
// dot, as those of the standard library do.
func isLibrary(frame runtime.Frame) bool {
	function := frame.Function
	host, _, nested := strings.Cut(function, "/")
	isStandard := !strings.Contains(host, ".") && !simos.OfUser(function, frame.File)
	if !nested || isStandard {
		return false
	}
	within := func(root string) bool {
		root = strings.TrimSuffix(root, "/")
		return strings.HasPrefix(function, root+"/") || strings.HasPrefix(function, root+".")
	}
	if within(module) || within(mainModule) {
		return false
	}
	return !slices.ContainsFunc(clients, within)
}

func isMajorVersion(folder string) bool {
	number, ok := strings.CutPrefix(folder, "v")
	return ok && number != "" && strings.Trim(number, "0123456789") == ""
}
