package player

// Reading and varying what the stores of a run hold.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/fencepost-sim/fencepost/internal/backend/sqlite"
	"github.com/fencepost-sim/fencepost/internal/core/diskstate"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// Gap says when the stores' sequences skip some numbers.
type Gap int

// The gaps.
const (
	NoGap Gap = iota
	// GapAtStart may keep a Setup from finding the rows that it has made.
	GapAtStart
	GapAtRequests
)

type stores struct {
	run *crashtable.Run
	// disks is added here, so that package simtest does not link database/sql.
	disks state.Store
	// caches matches the keys of Application.Caches. It is nil if there are none.
	caches *regexp.Regexp
}

func newStores(run *crashtable.Run, caches []string, options Options) stores {
	s := stores{run: run, disks: diskstate.Store(run.Storage, options.Files)}
	embedded := new(sqlite.Backend)
	run.Embed(embedded)
	if options.Gap == GapAtRequests { // there is no table at the start
		s.disks.VaryNumbers = embedded.VaryNumbers
	}
	var patterns []string
	for _, name := range caches {
		patterns = append(patterns, outcome.Glob(name))
	}
	if len(patterns) > 0 {
		s.caches = regexp.MustCompile("(?s)^(" + strings.Join(patterns, "|") + ")$")
	}
	return s
}

func (s stores) all() []state.Store { return append(s.run.Stores(), s.disks) }

// list leaves out the caches.
func (s stores) list() (records []state.Record, err error) {
	for _, store := range s.all() {
		more, err := store.List()
		if err != nil {
			return nil, fmt.Errorf("%s cannot be read: %w", store.Name, err)
		}
		records = append(records, more...)
	}
	return slices.DeleteFunc(records, func(r state.Record) bool {
		return s.caches != nil && r.Kind == state.Element && s.caches.MatchString(r.Get(state.KeyField))
	}), nil
}

func (s stores) held() (all []state.Hold) {
	for _, store := range s.all() {
		if store.Held != nil {
			all = append(all, store.Held()...)
		}
	}
	return all
}

func countByKind(holds []state.Hold) map[string]int {
	counts := map[string]int{}
	for _, hold := range holds {
		counts[hold.What]++
	}
	return counts
}

func (s stores) evictCaches() {
	for _, store := range s.all() {
		if store.Evict != nil {
			store.Evict(s.caches.MatchString)
		}
	}
}

func (s stores) leave(gap Gap) {
	for _, store := range s.all() {
		if store.VaryNumbers != nil {
			store.VaryNumbers(int(gap))
		}
	}
}

// describe adds what the stores say of themselves.
func (s stores) describe(o *observed.Observation) {
	for _, store := range s.all() {
		if store.Unlisted != nil {
			o.Unlisted = append(o.Unlisted, store.Unlisted()...)
		}
		if store.Lease != nil {
			length, name := store.Lease()
			o.Leases = append(o.Leases, observed.Lease{Name: name, Length: length})
		}
	}
}

// anonymous gives all replicas the name of the first, since it is no outcome which one has worked.
func (a Application) anonymous(records []state.Record) []state.Record {
	var pairs []string
	for _, group := range a.Workers() {
		for _, replica := range group[1:] {
			pairs = append(pairs, replica, group[0])
		}
	}
	if len(pairs) == 0 {
		return records
	}
	rename := strings.NewReplacer(pairs...)
	for i := range records {
		values := slices.Clone(records[i].Values)
		for k, value := range values {
			if utf8.ValidString(value.Text) && !strings.ContainsFunc(value.Text, isBinary) {
				values[k].Text = rename.Replace(value.Text)
			}
		}
		records[i].Values = values
	}
	return records
}

// isBinary keeps a name in protobuf as it is, since another length would damage the message.
func isBinary(r rune) bool { return r < ' ' && !unicode.IsSpace(r) }
