package simtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// One insert violates the invariant, and the report must name its source line.
func TestAFailureNamesItsPage(t *testing.T) {
	folder := *reportDir
	*reportDir = t.TempDir()
	defer func() { *reportDir = folder }()
	report, err := Explore(Options{}, func(w *World) {
		w.Go("a", func(ctx context.Context, p *Process) error {
			_, err := Mongo.Database(p).Collection("orders").InsertOne(ctx, bson.D{{Key: "_id", Value: 1}})
			return err
		})
		w.Finally("nothing is ordered", func() error {
			if len(Mongo.Documents(w, "orders")) > 0 {
				return errors.New("there is an order")
			}
			return nil
		})
	})
	if err != nil || len(report.Failures) == 0 {
		t.Fatalf("%+v, %v", report, err)
	}
	failure := report.Failures[0].Shrink()
	failure.Outcome.Journal.Output = []journal.Output{{Before: 1, Process: 1, Text: "<b>dials mongodb://a:secret@db\n"}}
	output := checkID{test: "TestOrders/one", number: 1}.writeReport(new(runner.Explain(failure)), nil)
	path := strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(output), "report"))
	if !strings.HasSuffix(path, "TestOrders-one-nothing-is-ordered.html") {
		t.Errorf("got %q", output)
	}
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("html_test.go")
	if err != nil {
		t.Fatal(err)
	}
	before, _, _ := strings.Cut(string(source), "InsertOne(")
	line := fmt.Sprintf("simtest/html_test.go:%d", strings.Count(before, "\n")+1)
	for _, want := range []string{
		"There is an order.", line, "Invariant violated: nothing is ordered", "orders 1 is now {}",
		"&lt;b&gt;dials mongodb://a:xxxxx@db",
	} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}
