// Package spellings generates twins of applications. It draws a bug, and independently a spelling:
// all that is irrelevant to that bug, such as the store or the way of refusing a request. The
// verdict must depend on the bug alone, so a miss points to a dimension, and not to one case.
package spellings

import (
	"slices"
	"strings"
	"time"

	"pgregory.net/rapid"
)

// Draw is one application, which has a faulty and a fixed form.
type Draw struct {
	Bug, Store, Refusal, Body, Fields, Keys, Login, Extra, Name, Flags, Expiry, Fill string
}

// The ways of refusing a request. A client retries the status 409, unless that is final.
const (
	byStatus        = "422"
	byConflict      = "409"
	byFinalConflict = "final-409"
	byPage          = "page"
	byRedirect      = "redirect"
	byErrorIn200    = "error-in-200"
)

// Where a request has its values.
const inQuery, inForm, inJSON, inParts = "query", "form", "json", "multipart"

// Which values it has besides those of the bug.
const noFields, anEnum, manyFields = "bare", "enum", "many-fields"

// The types of the keys.
const textKeys, numberKeys, uuidKeys = "text", "number", "uuid"

// Whether it has a cookie.
const anonymous, withCookie = "anonymous", "cookie"

// The harmless extras.
const (
	noExtra       = "plain"
	sessionRow    = "session-row"
	auditRow      = "audit-row"
	clientAddress = "client-address"
	varyingAnswer = "varying-answer"
	tryCounter    = "try-counter"
)

// What the table or the folder of an upload is called. With logName, the other tables of SQL and
// their fields have misleading names too.
const plainName, logName, cacheName = "uploads", "history", "cache"

// How the file of an upload is opened.
const truncating, updating, appending = "truncate", "read-write", "append"

// How long a session lasts, or a key that is put into the cache.
const aDay, anHour, minutes = "24h", "1h", "15m"

// What puts a value into the cache: only a miss, Setup and a miss, or Setup and each write.
const onMiss, warmed, writtenThrough = "on-miss", "warmed", "written-through"

// dimensions has the values of each field of a Draw.
func dimensions(stores []string) [][]string {
	var names []string
	for _, b := range bugsOn(stores) {
		names = append(names, b.name)
	}
	return [][]string{
		names,
		stores,
		{byStatus, byConflict, byFinalConflict, byPage, byRedirect, byErrorIn200},
		{inQuery, inForm, inJSON, inParts},
		{noFields, anEnum, manyFields},
		{textKeys, numberKeys, uuidKeys},
		{anonymous, withCookie},
		{noExtra, sessionRow, auditRow, clientAddress, varyingAnswer, tryCounter},
		{plainName, logName, cacheName},
		{truncating, updating, appending},
		{aDay, anHour, minutes},
		{onMiss, warmed, writtenThrough},
	}
}

func (d Draw) values() []string {
	return []string{d.Bug, d.Store, d.Refusal, d.Body, d.Fields, d.Keys, d.Login, d.Extra, d.Name, d.Flags, d.Expiry, d.Fill}
}

func (d Draw) bug() bug {
	all := allBugs()
	return all[slices.IndexFunc(all, func(b bug) bool { return b.name == d.Bug })]
}

func (d Draw) ttl() time.Duration {
	ttl, _ := time.ParseDuration(d.Expiry) // it is our own constant
	return ttl
}

func (d Draw) String() string { return strings.Join(d.values(), ",") }

func generator(stores []string) *rapid.Generator[Draw] {
	return rapid.Custom(func(t *rapid.T) Draw {
		var v []string
		for _, values := range dimensions(stores) {
			// SampledFrom would prefer the first values.
			v = append(v, rapid.Permutation(values).Draw(t, "value")[0])
		}
		return Draw{v[0], v[1], v[2], v[3], v[4], v[5], v[6], v[7], v[8], v[9], v[10], v[11]}
	}).Filter(Draw.isPossible)
}

func (d Draw) isPossible() bool {
	hasWritingExtra := d.Extra == sessionRow || d.Extra == auditRow || d.Extra == tryCounter
	return d.bug().fits(d.Store) && !(d.bug().isMinor && hasWritingExtra)
}

// Sample returns so many draws. Different seeds have independent ones.
func Sample(stores []string, seed, count int) (all []Draw) {
	const drawsOfSeed = 100_000
	draws := generator(stores)
	for i := range count {
		all = append(all, draws.Example(seed*drawsOfSeed+i))
	}
	return all
}

// OneOfEachBug returns the first draw of a seed for each bug.
func OneOfEachBug(stores []string, seed int) (all []Draw) {
	possible := bugsOn(stores)
	draws := Sample(stores, seed, 40*len(possible))
	for _, b := range possible {
		all = append(all, draws[slices.IndexFunc(draws, func(d Draw) bool { return d.Bug == b.name })])
	}
	return all
}

// AllPairs returns draws in which every two values of different dimensions meet.
func AllPairs(stores []string, seed int) (all []Draw) {
	const candidates = 2000
	draws := Sample(stores, seed, candidates)
	met := map[[2]string]bool{}
	newPairs := func(d Draw) [][2]string {
		return slices.DeleteFunc(d.pairs(), func(pair [2]string) bool { return met[pair] })
	}
	for {
		best := slices.MaxFunc(draws, func(a, b Draw) int { return len(newPairs(a)) - len(newPairs(b)) })
		if len(newPairs(best)) == 0 {
			return all
		}
		for _, pair := range best.pairs() {
			met[pair] = true
		}
		all = append(all, best)
	}
}

func (d Draw) pairs() (all [][2]string) {
	values := d.values()
	for i, first := range values {
		for _, second := range values[i+1:] {
			all = append(all, [2]string{first, second})
		}
	}
	return all
}
