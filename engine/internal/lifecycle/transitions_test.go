package lifecycle

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// sample returns a value of the type with every field set. Strings are their field's name.
func sample(t reflect.Type, name string) reflect.Value {
	v := reflect.New(t).Elem()
	switch {
	case t == reflect.TypeFor[*TopicLease]():
		v.Set(reflect.ValueOf(OrderingLease))
	case t == reflect.TypeFor[store.Point]():
		v.Set(reflect.ValueOf(protocol.EventKeep))
	case t == reflect.TypeFor[Topics]():
		v.Set(reflect.ValueOf(NewTopics([]string{"topic"})))
	case t.Kind() == reflect.Struct:
		for i := range t.NumField() {
			if field := t.Field(i); field.IsExported() {
				v.Field(i).Set(sample(field.Type, field.Name))
			}
		}
	case t.Kind() == reflect.Slice:
		v.Set(reflect.Append(v, sample(t.Elem(), name), sample(t.Elem(), name)))
	case t.Kind() == reflect.Pointer:
		v.Set(sample(t.Elem(), name).Addr())
	case t.Kind() == reflect.String:
		v.SetString(name)
	case v.CanInt():
		v.SetInt(1)
	}
	return v
}

// write is one statement of a transition.
type write struct {
	transition, collection string
	ordered                bool // it is part of a batch that stops at an error
	command                store.Command
	store.Statement
}

// writes finds the transitions by reflection, so that a new one cannot escape the checks.
func writes() (all []write) {
	for _, builder := range []any{NewCommands("p", "group", time.Minute), Retry{}} {
		for i := range reflect.TypeOf(builder).NumMethod() {
			name, method := reflect.TypeOf(builder).Method(i).Name, reflect.ValueOf(builder).Method(i)
			var arguments []reflect.Value
			for j := range method.Type().NumIn() {
				arguments = append(arguments, sample(method.Type().In(j), "Token"))
			}
			switch built := method.Call(arguments)[0].Interface().(type) {
			case store.Command:
				all = append(all, writesOf(name, built)...)
			case []store.Command:
				for _, c := range built {
					all = append(all, writesOf(name, c)...)
				}
			}
		}
	}
	return all
}

func writesOf(transition string, c store.Command) (all []write) {
	if !c.Kind.Writes() {
		return nil
	}
	ordered := c.Statements != nil && !c.Unordered
	statements := c.Statements
	if statements == nil {
		statements = []store.Statement{{Filter: c.Filter, Update: c.Update, Pipeline: c.Pipeline, Upsert: c.Upsert}}
	}
	for _, statement := range statements {
		all = append(all, write{transition, c.Collection, ordered, c, statement})
	}
	return all
}

// changes returns what the write's operator, $set or $unset, has for the field, or nil.
func (w write) changes(operator, field string) any {
	for _, stage := range append(w.Pipeline, w.Update) {
		if fields, _ := document.Get(stage, operator).(bson.D); document.Has(fields, field) {
			return document.Get(fields, field)
		}
	}
	return nil
}

func (w write) requires(conditions ...bson.E) bool {
	return !slices.ContainsFunc(conditions, func(want bson.E) bool {
		return !slices.ContainsFunc(w.Filter, func(got bson.E) bool { return reflect.DeepEqual(got, want) })
	})
}

// The preconditions, spelled independently of the code under test.
var (
	pending   = is("status", "pending")
	unleased  = is("lockToken", bson.D{is("$exists", false)})
	due       = is("$expr", bson.D{is("$lte", bson.A{"$nextAttemptAt", "$$NOW"})})
	ownToken  = is("lockToken", "Token")
	leaseOver = is("$expr", bson.D{is("$lte", bson.A{"$lockedUntil", "$$NOW"})})
)

func TestAllClaimsShareOnePrecondition(t *testing.T) {
	var claims []string
	for _, w := range writes() {
		if w.collection != "p.history" || w.changes("$set", "lockToken") == nil {
			continue
		}
		claims = append(claims, w.transition)
		createsInTime := w.Upsert && len(w.Filter) == 1 && document.Has(w.Filter, "_id") &&
			strings.Contains(fmt.Sprint(w.changes("$set", "createdAt")), fmt.Sprint(failUpdate))
		if !createsInTime && (w.Upsert || !w.requires(pending, unleased, due)) {
			t.Errorf("%s leases attempts that match %v", w.transition, w.Filter)
		}
	}
	want := []string{"ClaimBatch", "ClaimHead", "ClaimOldest", "ClaimPrefetched", "CreateClaimed", "HandOff"}
	if !slices.Equal(claims, want) {
		t.Errorf("the claims are %v, want %v", claims, want)
	}
}

func TestLeasedAttemptChangesOnlyByItsHolderOrAfterExpiry(t *testing.T) {
	var checked []string
	for _, w := range writes() {
		ends := w.changes("$set", "status") != nil
		renews, releases := w.changes("$set", "lockedUntil") != nil, w.changes("$unset", "lockToken") != nil
		releases = releases || w.changes("$set", "nextAttemptAt") != nil
		if w.collection != "p.history" || w.changes("$set", "lockToken") != nil || !ends && !renews && !releases {
			continue
		}
		checked = append(checked, w.transition)
		redates := !ends && !renews && w.requires(pending, unleased)
		if !redates && !w.requires(pending, ownToken) && !(ends && w.requires(pending, leaseOver)) {
			t.Errorf("%s changes attempts that match %v", w.transition, w.Filter)
		}
	}
	want := []string{
		"EndLeftover", "Fail", "GiveWay", "HandOff", "Heartbeat", "Reap", "Redate", "Release", "ReleaseBatch",
		"Snooze", "Succeed", "SucceedBatch",
	}
	if !slices.Equal(checked, want) {
		t.Errorf("checked %v, want %v", checked, want)
	}
}

// One statement that fails must not hold up the others.
func TestOnlyAHandOffIsAnOrderedBatch(t *testing.T) {
	for _, w := range writes() {
		if w.ordered && w.transition != "HandOff" {
			t.Errorf("%s stops at its first error", w.transition)
		}
	}
}

func TestPackageCommentListsEveryTransition(t *testing.T) {
	text, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	var listed []string
	for _, row := range regexp.MustCompile(`(?m)^//\t([A-Z]\w+)  `).FindAllSubmatch(text, -1) {
		listed = append(listed, string(row[1]))
	}
	want := Map(writes(), func(w write) string { return w.transition })
	slices.Sort(listed)
	slices.Sort(want)
	if want = slices.Compact(want); !slices.Equal(listed, want) {
		t.Errorf("listed %v\nwant   %v", listed, want)
	}
}

// Package schema is exempt: its probes match no document.
func TestNoOtherPackageBuildsAWrite(t *testing.T) {
	api, _ := filepath.Glob("../../*.go")
	parts, _ := filepath.Glob("../*/*.go")
	if len(api) == 0 || len(parts) == 0 {
		t.Fatal("the engine's source is not found")
	}
	writeKind := regexp.MustCompile(`store\.(Insert|Update|FindAndModify|Delete)\b`)
	for _, file := range append(api, parts...) {
		folder := filepath.Base(filepath.Dir(file))
		if strings.HasSuffix(file, "_test.go") || folder == "lifecycle" || folder == "schema" {
			continue
		}
		if source, err := os.ReadFile(file); err != nil || writeKind.Match(source) {
			t.Errorf("%s uses %s; %v", file, writeKind.Find(source), err)
		}
	}
}
