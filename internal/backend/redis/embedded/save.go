package embedded

// Carrying the data over to other runs. miniredis cannot copy a key to another server, and its DUMP
// knows only strings, so the data is kept as the commands that create it.

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
)

// Save implements resp.Server.
func (s *Server) Save() (func(resp.Server) error, error) {
	var commands [][]string
	from, saved := s.newPeer(nil), extras{}
	for db := range databases {
		data, selection := s.Data.DB(db), []string{"SELECT", strconv.Itoa(db)}
		from.do(selection...)
		commands = append(commands, selection)
		for _, name := range data.Keys() {
			creation, err := creationOf(from, data.Type(name), name)
			if err != nil {
				return nil, err
			}
			if ttl := data.TTL(name); ttl > 0 {
				creation = append(creation, []string{"PEXPIREAT", name, fmt.Sprint(time.Now().Add(ttl).UnixMilli())})
			}
			if e := s.extras[key{db, name}]; e != nil && e.kind == data.Type(name) {
				saved[key{db, name}] = e
			}
			commands = append(commands, creation...)
		}
	}
	return func(to resp.Server) error {
		if server, is := to.(*Server); is {
			return server.load(commands, saved)
		}
		return errors.New("the prepared Redis is the embedded one, but this one is real")
	}, nil
}

// creationOf returns the commands that give a key its value.
func creationOf(from *peer, kind, name string) ([][]string, error) {
	copyOf := func(write string, read ...string) [][]string {
		return [][]string{append([]string{write, name}, from.do(read...).Strings()...)}
	}
	switch kind {
	case "string":
		return copyOf("SET", "GET", name), nil
	case "hash":
		return copyOf("HSET", "HGETALL", name), nil
	case "list":
		return copyOf("RPUSH", "LRANGE", name, "0", "-1"), nil
	case "set":
		return copyOf("SADD", "SMEMBERS", name), nil
	case "zset":
		add := copyOf("ZADD", "ZRANGE", name, "0", "-1", "WITHSCORES")
		for i := 2; i < len(add[0]); i += 2 { // the score comes first
			add[0][i], add[0][i+1] = add[0][i+1], add[0][i]
		}
		return add, nil
	case "stream":
		commands := [][]string{{"XGROUP", "CREATE", name, "", "0", "MKSTREAM"}} // it may be empty
		for _, entry := range from.do("XRANGE", name, "-", "+").Items {
			commands = append(commands, append([]string{"XADD", name}, entry.Strings()...))
		}
		return commands, nil
	}
	return nil, fmt.Errorf("the embedded Redis cannot copy the key %q, of type %s; use simredis.Start", name, kind)
}

func (s *Server) load(commands [][]string, saved extras) error {
	to := s.newPeer(nil)
	for _, command := range commands {
		if reply := to.do(command...); reply.Failed() {
			return fmt.Errorf("%s %s: %s", command[0], command[1], reply.Text)
		}
	}
	for k, e := range saved {
		s.extras[k] = e.clone()
	}
	return nil
}
