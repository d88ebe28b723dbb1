package main

// What is drawn, and the verdict that follows from it.

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// dimensions lists the values of each part of a spelling. A repeated value is likelier. No
// combination of them is a bug.
var dimensions = map[string][]string{
	"store": {"mongodb", "mongodb", "redis", "postgres"},

	// The queue.
	"ids":      {"numbers", "objects"},
	"lock":     {"in-job", "in-job", "apart"},
	"claim":    {"atomic", "atomic", "read-first"},
	"takeover": {"claim", "claim", "sweeper"},
	"sweep":    {"20s", "1m", "5m"},
	"count":    {"none", "in-claim", "in-claim", "after-claim", "at-failure", "log"},
	"limit":    {"no", "yes"},
	"error":    {"backoff", "backoff", "lease"},
	"end":      {"mark", "mark", "delete", "archive"},
	"signs":    {"no", "no", "yes"}, // an ended job keeps the name of its worker
	"renewal":  {"no", "no", "yes"},
	"lease":    {"30s", "5m", "20m"},
	"poll":     {"1s", "5s"},
	"shutdown": {"drain", "drain", "exit"},
	"timeouts": {"no", "yes"},

	// Its neighbours.
	"recurring": {"no", "no", "yes"},
	"timer":     {"no", "no", "other-document", "same-document"},
	"metrics":   {"no", "no", "calls", "registry", "flushed"},

	// The handler.
	"returns-early": {"no", "yes"},
	"silence":       {"no", "no", "no", "before", "after"},
	"daily":         {"no", "no", "yes"}, // on Redis, its keys have the date
	"calls":         {"1", "1", "2", "3"},
	"stock":         {"counted-up", "published"}, // on Redis and PostgreSQL, a job may subtract from it
	"needs-id":      {"no", "yes"},
	"compensates":   {"no", "no", "yes"},
	"write":         {"none", "upsert", "upsert", "guarded-total", "transaction"},
}

// onlyOnMongoDB has the values that only that store spells, each with what the others have instead.
var onlyOnMongoDB = map[string]string{
	"lock=apart": "in-job", "takeover=sweeper": "claim", "count=after-claim": "in-claim", "end=archive": "delete",
	"recurring=yes": "no", "timer=other-document": "no", "timer=same-document": "no", "metrics=calls": "no", "metrics=registry": "no",
}

// bug is a fault of a worker.
type bug struct {
	// finding is a regular expression for the line that a table must print.
	finding string
	// needs has the settings without which the bug would do no harm, or cannot be written.
	needs []string
}

var bugs = map[string]bug{
	"no-key":            {finding: "FAIL  doubled in POST"},
	"key-per-attempt":   {finding: "FAIL  doubled in POST"},
	"key-after-failure": {"FAIL  doubled in POST", []string{"error=backoff"}},
	"shared-key":        {finding: "unchecked keys of POST|FAIL  changed in POST"},
	"refunds-any-error": {"FAIL  extra in POST pay.example/refunds", []string{"calls=3"}},
	"swallows-error":    {finding: "FAIL  lost in POST"},
	"skips-retry":       {"FAIL  lost in POST", []string{"count=in-claim"}},
	"always-fails":      {finding: "unchecked reference"},
	"inserts":           {`FAIL  doubled in \S+ledger`, []string{"write=upsert", "returns-early=no"}},
	"checks-first":      {`FAIL  doubled in \S+ledger`, []string{"write=upsert"}},
	"adds-to-total":     {`FAIL  doubled in \S+stats.cents`, []string{"write=guarded-total", "returns-early=no"}},
	"counts-first":      {finding: `FAIL  doubled in \S+stock.reserved`},
	"counts-in-claim":   {finding: `(FAIL  doubled in|SKIP  unchecked) \S+stock`},
	"writes-behind":     {`FAIL  lost in \S+(ledger|counted|sales\S*)`, []string{"write=upsert"}},
	"commits-unchecked": {`FAIL  doubled in \S+ledger`, []string{"write=transaction"}},

	"ends-first":         {"FAIL  lost in POST", []string{"write=upsert"}},
	"unfenced-end":       {"FAIL  fencing", []string{"write=upsert"}},
	"racy-claim":         {"FAIL  next attempt", []string{"lock=in-job", "claim=read-first"}},
	"lease-never-ends":   {finding: "FAIL  convergence"},
	"stops-polling":      {finding: "FAIL  convergence"},
	"limits-only-errors": {"FAIL  attempt limit", []string{"count=at-failure", "error=backoff"}},
	"stops-renewing":     {"FAIL  closing", []string{"renewal=yes", "shutdown=drain", "silence=before"}},
}

// draw has a value for each dimension, for "bug", and for "at": the call that has the bug.
type draw map[string]string

func newDraw(seed string, settings []string) (draw, error) {
	number, err := strconv.ParseUint(seed, 10, 64)
	if err != nil {
		return nil, err
	}
	random := rand.New(rand.NewPCG(number, 0))
	pick := func(values []string) string { return values[random.IntN(len(values))] }
	d := draw{}
	for _, name := range slices.Sorted(maps.Keys(dimensions)) {
		d[name] = pick(dimensions[name])
	}
	d["bug"] = pick([]string{"none", pick(slices.Sorted(maps.Keys(bugs)))})
	d["at"] = pick([]string{"first", "last"})
	if err := d.set(settings); err != nil {
		return nil, err
	}
	for name, value := range d {
		if other, ok := onlyOnMongoDB[name+"="+value]; ok && !d.is("store", "mongodb") {
			d[name] = other
		}
	}
	return d, d.set(bugs[d["bug"]].needs)
}

func (d draw) set(settings []string) error {
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		_, isBug := bugs[value]
		switch {
		case slices.Contains(dimensions[name], value):
		case name == "bug" && (isBug || value == "none"):
		case name == "at" && (value == "first" || value == "last"):
		default:
			return fmt.Errorf("unknown setting %q", setting)
		}
		d[name] = value
	}
	return nil
}

func (d draw) is(name string, values ...string) bool { return slices.Contains(values, d[name]) }

func (d draw) has(bugs ...string) bool { return d.is("bug", bugs...) }

func (d draw) countsFailures() bool { return d.is("count", "at-failure") || d.has("key-after-failure") }

// reservation is what a job adds to the stock.
func (d draw) reservation() int {
	if d.is("stock", "published") {
		return -2
	}
	return 1
}

func (d draw) span(name string) time.Duration {
	span, _ := time.ParseDuration(d[name]) // the dimensions have only valid ones
	return span
}

// description is what a test needs to know of a draw.
type description struct {
	Settings string
	// Finding is empty if the table must pass.
	Finding string
	// Flags has those that the manual asks for.
	Flags []string
	// NeedsSetup says that the table must run the command setup.
	NeedsSetup bool
}

func (d draw) describe() description {
	var settings []string
	for _, name := range slices.Sorted(maps.Keys(d)) {
		settings = append(settings, name+"="+d[name])
	}
	described := description{Settings: strings.Join(settings, " "), Finding: bugs[d["bug"]].finding}
	prefix := "shop/"
	switch d["store"] {
	case "redis":
		described.Flags = []string{"--redis-env", "REDIS_URL"}
		prefix = "redis:"
	case "postgres":
		described.Flags = []string{"--postgres-env", "DATABASE_URL"}
		described.NeedsSetup = true
		prefix = "public."
	}
	if d.is("count", "log") {
		described.Flags = append(described.Flags, "--queue", prefix+"attempts")
	}
	if d.is("metrics", "flushed") {
		described.Flags = append(described.Flags, "--known", "unchecked "+prefix+"meters")
	}
	return described
}
