package simredis

// The keys of a run, for package servicetest.

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// usedDatabase matches the line of INFO about a database that has keys.
var usedDatabase = regexp.MustCompile(`db(\d+):keys`)

// lister reads a server, and keeps its first error.
type lister struct {
	server  *Instance
	records []state.Record
	err     error
}

func (l *lister) do(command string, args ...string) []string {
	reply := l.server.store.Do(command, args...)
	if reply.Failed() && l.err == nil {
		l.err = fmt.Errorf("%s: %s", command, reply.Text)
	}
	return reply.Strings()
}

// eachKey visits the keys of all databases, each while its own is selected.
func (l *lister) eachKey(visit func(key string)) {
	defer l.do("SELECT", "0")
	info := strings.Join(l.do("INFO", "keyspace"), "")
	for _, match := range slices.Backward(usedDatabase.FindAllStringSubmatch(info, -1)) {
		l.do("SELECT", match[1])
		for _, key := range l.do("KEYS", "*") {
			visit(key)
		}
	}
}

func (r *Instance) list() ([]state.Record, error) {
	l := &lister{server: r}
	l.eachKey(func(key string) {
		first := len(l.records)
		left, _ := strconv.Atoi(strings.Join(l.do("PTTL", key), "")) // negative without an expiry
		l.addKey(key)
		for i := first; i < len(l.records) && left >= 0; i++ {
			l.records[i].TTL = time.Duration(max(1, left)) * time.Millisecond
		}
	})
	if len(l.records) > state.MaxRecords {
		return nil, state.ErrTooLarge
	}
	return l.records, l.err
}

// evict ignores an error, which the listing at the end of the run reports.
func (r *Instance) evict(isCache func(key string) bool) {
	l := &lister{server: r}
	l.eachKey(func(key string) {
		if isCache(key) {
			l.do("DEL", key)
		}
	})
}

// addKey gives a hash one record, as a row has, and any other collection one for each element.
func (l *lister) addKey(key string) {
	elements := func(values []string) {
		for _, value := range values {
			l.add(key).Set("", value)
		}
	}
	switch kind := strings.Join(l.do("TYPE", key), ""); kind {
	case "string":
		elements(l.do("GET", key))
	case "list":
		for i, value := range l.do("LRANGE", key, "0", "-1") {
			element := l.add(key)
			element.Set("", value)
			element.Position = i + 1
		}
	case "set":
		elements(l.do("SMEMBERS", key))
	case "hash":
		setPairs(l.add(key), l.do("HGETALL", key))
	case "zset":
		for pair := range slices.Chunk(l.do("ZRANGE", key, "0", "-1", "WITHSCORES"), 2) {
			setPairs(l.add(key), []string{"value", pair[0], "score", pair[len(pair)-1]})
		}
	case "stream":
		for entry := l.do("XRANGE", key, "-", "+", "COUNT", "1"); len(entry) > 0 && l.err == nil; {
			setPairs(l.add(key), entry[1:])
			entry = l.do("XRANGE", key, "("+entry[0], "+", "COUNT", "1")
		}
	default:
		l.add(key).Set("type", kind)
	}
}

// add returns a pointer that is valid until its next call.
func (l *lister) add(key string) *state.Record {
	record := state.New(state.Element, "redis:"+state.General(key))
	record.Set(state.KeyField, key)
	l.records = append(l.records, record)
	return &l.records[len(l.records)-1]
}

func setPairs(record *state.Record, flat []string) {
	for _, pair := range slices.SortedFunc(slices.Chunk(flat, 2), slices.Compare) {
		record.Set(pair[0], pair[len(pair)-1])
	}
}
