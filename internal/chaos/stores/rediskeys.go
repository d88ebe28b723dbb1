package stores

// The keys of Redis as records. A hash is one record, as a row is. So is a string, and each element
// of a list, a set or a stream. A source is a key with * in place of its numbers and IDs.

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

const redisPrefix = "redis:"

// ExpiryField is that of a string or a hash with a TTL.
const ExpiryField = "(expiry)"

type redisKey struct{ db, name string }

func (k redisKey) String() string {
	if k.db == "0" {
		return k.name
	}
	return k.db + "/" + k.name
}

func (k redisKey) source() string {
	if k.db == "0" {
		return redisPrefix + state.General(k.name)
	}
	return redisPrefix + k.db + "/" + state.General(k.name)
}

// readKey returns a key's type, its expiry, its content, and the pending entries of each group.
const readKey = `redis.call('SELECT', ARGV[1])
local key, groups = ARGV[2], {}
local kind = redis.call('TYPE', key).ok
local how = ({string = {'GET'}, hash = {'HGETALL'}, list = {'LRANGE', 0, -1}, set = {'SMEMBERS'},
	zset = {'ZRANGE', 0, -1, 'WITHSCORES'}, stream = {'XRANGE', '-', '+'}})[kind] or {'DUMP'}
if kind == 'stream' then
	for _, group in ipairs(redis.call('XINFO', 'GROUPS', key)) do
		table.insert(groups, {group[2], redis.call('XPENDING', key, group[2], '-', '+', 100000)})
	end
end
return {kind, redis.call('PEXPIRETIME', key), redis.call(how[1], key, unpack(how, 2)), groups}`

// read needs the lock.
func (s *redisServer) read(key redisKey) error {
	reply, err := s.do("EVAL", readKey, "0", key.db, key.name)
	if err != nil {
		return err
	}
	source := key.source()
	if s.keys[source] == nil {
		s.keys[source] = map[redisKey][]history.Record{}
	}
	s.keys[source][key] = recordsOf(key, reply)
	if len(s.keys[source][key]) == 0 {
		delete(s.keys[source], key)
	}
	delete(s.groups, key)
	if len(reply.Items[3].Items) > 0 {
		s.groups[key] = true
	}
	return nil
}

// day matches a date in a key. A trial may end on another day than its reference.
var day = regexp.MustCompile(`\b2\d{3}-?[01]\d-?[0-3]\d\b`)

// recordsOf takes the reply of readKey. A record is stored as commands: the one that selects its
// database, the one that deletes it, and those that write it.
func recordsOf(key redisKey, reply resp.Value) (records []history.Record) {
	kind, expiry, content, name := reply.Items[0].Text, reply.Items[1].Int(), reply.Items[2], key.name
	source, count := key.source(), map[string]int{}
	add := func(element string, pairs []string, commands ...[]string) {
		r := history.Record{
			RecordID:  history.RecordID{Source: source, Key: fmt.Sprint(key, " ", element, " ", count[element])},
			Fields:    map[string]string{state.KeyField: jsonOf(day.ReplaceAllString(name, "*"))},
			IsElement: kind != "hash",
		}
		count[element]++
		for pair := range slices.Chunk(pairs, 2) {
			r.Fields[fieldOf(pair[0])] = jsonOf(pair[1])
		}
		if element == "" && expiry > 0 {
			r.Fields[ExpiryField] = jsonOf(time.UnixMilli(expiry).UTC().Format(time.RFC3339Nano))
			commands = append(commands, []string{"PEXPIREAT", name, fmt.Sprint(expiry)})
		}
		r.Stored = encode("SELECT", key.db)
		for _, command := range commands {
			r.Stored = append(r.Stored, encode(command...)...)
		}
		records = append(records, r)
	}
	switch kind {
	case "none":
	case "string":
		add("", []string{"value", content.Text}, []string{"DEL", name}, []string{"SET", name, content.Text})
	case "hash":
		pairs := slices.Concat(slices.SortedFunc(slices.Chunk(content.Strings(), 2), slices.Compare)...)
		add("", pairs, []string{"DEL", name}, append([]string{"HSET", name}, pairs...))
	case "list":
		for _, value := range content.Strings() {
			add("="+value, []string{"value", value}, []string{"LREM", name, "1", value}, []string{"RPUSH", name, value})
		}
	case "set":
		for _, value := range content.Strings() {
			add("="+value, []string{"value", value}, []string{"SREM", name, value}, []string{"SADD", name, value})
		}
	case "zset":
		for pair := range slices.Chunk(content.Strings(), 2) {
			value, score := pair[0], pair[1]
			add("="+value, []string{"value", value, "score", score}, []string{"ZREM", name, value}, []string{"ZADD", name, score, value})
		}
	case "stream": // an entry that was trimmed cannot be put back
		for _, entry := range content.Items {
			id := entry.Items[0].Text
			add(id, entry.Items[1].Strings(), []string{"XDEL", name, id})
		}
		for _, group := range reply.Items[3].Items {
			for _, pending := range group.Items[1].Items {
				id, of := pending.Items[0].Text, group.Items[0].Text
				consumer, deliveries := pending.Items[1].Text, pending.Items[3].Text
				add(id+" "+of, []string{"group", of, "consumer", consumer, "deliveries", deliveries},
					[]string{"XACK", name, of, id}, []string{"XCLAIM", name, of, consumer, "0", id, "RETRYCOUNT", deliveries, "FORCE"})
			}
		}
	default: // of a module
		add("", []string{"value", content.Text}, []string{"DEL", name}, []string{"RESTORE", name, "0", content.Text})
	}
	return records
}

// fieldOf keeps a hash's own field apart from the one that has the record's key.
func fieldOf(name string) string {
	if name == state.KeyField {
		return name + "_"
	}
	return name
}

// jsonOf keeps a number, an object and an array as they are, and quotes any other text.
func jsonOf(text string) string {
	if json.Valid([]byte(text)) {
		return text
	}
	escaped := strconv.Quote(text) // which keeps invalid UTF-8 distinct
	quoted, _ := json.Marshal(escaped[1 : len(escaped)-1])
	return string(quoted)
}

func (s *redisServer) Has(source string) bool { return strings.HasPrefix(source, redisPrefix) }

func (s *redisServer) Sources(context.Context) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.catchUp()
	return slices.Sorted(maps.Keys(s.keys)), err
}

// List returns the records as of the last Touched, Sources or Restore.
func (s *redisServer) List(_ context.Context, source string, _ any, _ map[string]history.Record) (map[string]history.Record, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	listed := map[string]history.Record{}
	for _, records := range s.keys[source] {
		for _, record := range records {
			listed[record.Key] = record
		}
	}
	if len(listed) > state.MaxRecords {
		return nil, nil
	}
	return listed, nil
}

func (s *redisServer) Restore(_ context.Context, source string, deleted, stored []history.Record) error {
	if len(deleted)+len(stored) == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var commands [][]string
	for _, record := range deleted {
		commands = append(commands, commandsOf(record)[:2]...)
	}
	for _, record := range stored {
		all := commandsOf(record)
		if all[1][0] == "LREM" { // an element of a list never changes, and an equal one must stay
			all = slices.Delete(all, 1, 2)
		}
		commands = append(commands, all...)
	}
	for _, command := range commands {
		if _, err := s.do(command...); err != nil {
			return fmt.Errorf("undo the writes to %s: %w", source, err)
		}
	}
	return s.catchUp()
}

func commandsOf(record history.Record) (commands [][]string) {
	for rest := record.Stored; len(rest) > 0; {
		command, length := resp.Cut(rest)
		commands = append(commands, command.Strings())
		rest = rest[length:]
	}
	return commands
}

func (s *redisServer) Expiries(context.Context, string) ([]string, error) { return nil, nil }
