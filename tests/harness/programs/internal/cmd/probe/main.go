// Command probe prints what it sees of its process, changes all of it, and exits.
package main

import (
	"database/sql"
	"database/sql/driver"
	_ "embed"
	"expvar"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"os"
	"time"

	"github.com/fencepost-sim/fencepost/tests/harness/programs/internal/settings"
	"github.com/fencepost-sim/fencepost/tests/harness/programs/internal/state"
)

//go:embed greeting.txt
var greeting string

var (
	name   = flag.String("name", "", "any text")
	starts = expvar.NewInt("starts") // panics if it is registered twice
)

func init() { sql.Register("probe", struct{ driver.Driver }{}) } // so does this

func main() {
	flag.Parse()
	starts.Add(1)
	fmt.Println(greeting, os.Args[0], *name, os.Environ(), starts, log.Flags(), http.DefaultClient.Timeout, settings.ErrMode)
	fmt.Println(state.Describe())
	state.Change()
	state.Limit++
	os.Setenv("CHANGED", "yes")
	http.DefaultClient.Timeout = time.Hour
	slog.SetDefault(slog.New(slog.DiscardHandler)) // also clears the flags of package log
	time.Sleep(time.Second)
	switch settings.Mode {
	case "fail":
		os.Exit(3)
	case "wait":
		time.Sleep(time.Hour)
	}
}
