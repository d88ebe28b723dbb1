//go:build fencepost_integration

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

const tutorial = "README.md"

// asOnThePage removes what lets this package test both versions, and skip without PostgreSQL.
var asOnThePage = strings.NewReplacer(
	`, args ...string`, "", ` Args: args,`, "", `, "-transaction"`, "", "twins.Postgres", "simpostgres.Start")

func TestTutorialShowsThisCodeAndItsFailure(t *testing.T) {
	var source string
	for _, name := range []string{"main.go", "main_test.go"} {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		source += asOnThePage.Replace(string(text))
	}
	server := twins.Postgres(t, simpostgres.Options{Schema: schema})
	failure := twins.Fails(t, "the balance has each acknowledged deposit once", world(server))
	for _, block := range documented.Blocks(t, tutorial) {
		switch block.Language {
		case "go":
			block.ExpectIn(t, source)
		case "text":
			block.ExpectIn(t, failure)
		}
	}
}
