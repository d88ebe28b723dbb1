package stores

// A private Redis. Its keyspace notifications, which see into scripts, say which keys a request has
// changed.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/external"
	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
)

type redisKind struct {
	folder
	program string
	// scripts has the text of each that any of the servers has got, by its checksum.
	scripts sync.Map
}

// Redis returns the Kind of the installed Redis or Valkey.
func Redis() (Kind, error) {
	program, err := external.Locate()
	if err != nil {
		return nil, err
	}
	f, err := newFolder()
	return &redisKind{folder: f, program: program}, err
}

func (*redisKind) Name() string { return "Redis" }

func (*redisKind) Port() uint16 { return 6379 }

type redisServer struct {
	daemon
	kind *redisKind

	mu     sync.Mutex
	conn   net.Conn // takes both our commands and the notifications
	unread []byte
	// stale has the keys with a notification that were not read since, in their order.
	stale   []redisKey
	isStale map[redisKey]bool
	touched []Touch
	// keys has the records of each key, by its source. A source stays after its last key has gone.
	keys map[string]map[redisKey][]history.Record
	// groups has the streams with a consumer group, whose claims and acknowledgements notify
	// nobody.
	groups  map[redisKey]bool
	waiters map[*waiter]bool
}

func (k *redisKind) Start(ctx context.Context, c *clock.Clock, follows bool) (Server, error) {
	dir, err := os.MkdirTemp(k.root, "")
	if err != nil {
		return nil, err
	}
	s := &redisServer{
		daemon: daemon{dir: dir, clock: c, follows: follows}, kind: k,
		isStale: map[redisKey]bool{},
		keys:    map[string]map[redisKey][]history.Record{}, groups: map[redisKey]bool{}, waiters: map[*waiter]bool{},
	}
	if err := os.Link(k.template(), s.dump()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, errors.Join(err, s.Close())
	}
	command := exec.Command(k.program, "--port", "0", "--unixsocket", s.socket(), "--dir", dir, "--save", "", "--hz", "1",
		"--notify-keyspace-events", "EA")
	if err := s.start(ctx, command, s.connect); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *redisServer) socket() string { return filepath.Join(s.dir, "socket") }

func (s *redisServer) dump() string { return filepath.Join(s.dir, "dump.rdb") }

// allKeys returns each key after the number of its database.
const allKeys = `local all = {}
for db = 0, 15 do
	redis.call('SELECT', db)
	for _, key in ipairs(redis.call('KEYS', '*')) do table.insert(all, {tostring(db), key}) end
end
return all`

func (s *redisServer) connect() (err error) {
	if s.conn, err = net.Dial("unix", s.socket()); err != nil {
		return err
	}
	var keys resp.Value
	if _, err = s.do("HELLO", "3"); err == nil {
		_, err = s.conn.Write(encode("PSUBSCRIBE", "__keyevent@*"))
	}
	if err == nil {
		keys, err = s.do("EVAL", allKeys, "0") // that fails while a dump is loaded
	}
	if err != nil {
		return errors.Join(err, s.conn.Close())
	}
	for _, key := range keys.Items {
		s.markStale(redisKey{db: key.Items[0].Text, name: key.Items[1].Text})
	}
	return nil
}

func encode(command ...string) []byte { return resp.Texts(command...).Encode(false) }

// do runs a command, and takes the notifications that come before its reply. It needs the lock.
func (s *redisServer) do(command ...string) (resp.Value, error) {
	if _, err := s.conn.Write(encode(command...)); err != nil {
		return resp.Value{}, err
	}
	for {
		value, length := resp.Cut(s.unread)
		s.unread = s.unread[length:]
		switch {
		case length == 0:
			s.unread = slices.Grow(s.unread, max(bytes.MinRead, len(s.unread)))
			n, err := io.ReadAtLeast(s.conn, s.unread[len(s.unread):cap(s.unread)], 1)
			if err != nil {
				return resp.Value{}, err
			}
			s.unread = s.unread[:len(s.unread)+n]
		case value.Failed():
			return value, fmt.Errorf("%s fails on Redis: %s", command[0], value.Text)
		case value.Kind != resp.Push:
			return value, nil
		case value.Items[0].Text == "pmessage":
			db, event, _ := strings.Cut(strings.TrimPrefix(value.Items[2].Text, "__keyevent@"), "__:")
			s.noteEvent(redisKey{db: db, name: value.Items[3].Text}, event)
		}
	}
}

func (s *redisServer) markStale(key redisKey) {
	if !s.isStale[key] {
		s.isStale[key] = true
		s.stale = append(s.stale, key)
	}
}

func (s *redisServer) noteEvent(key redisKey, event string) {
	s.markStale(key)
	s.touch(key.source(), event == "expired")
	for w := range s.waiters {
		w.wakeFor(key.name)
	}
}

func (s *redisServer) touch(source string, hasExpired bool) {
	i := slices.IndexFunc(s.touched, func(t Touch) bool { return t.Source == source })
	if i < 0 {
		s.touched = append(s.touched, Touch{Source: source, HasOnlyExpired: hasExpired})
	} else if !hasExpired {
		s.touched[i].HasOnlyExpired = false
	}
}

// catchUp reads the keys that have changed. It needs the lock.
func (s *redisServer) catchUp() error {
	if _, err := s.do("PING"); err != nil {
		return err
	}
	for key := range s.groups {
		s.markStale(key)
		s.touch(key.source(), false)
	}
	for len(s.stale) > 0 { // a key may expire meanwhile
		key := s.stale[0]
		s.stale = s.stale[1:]
		delete(s.isStale, key)
		if err := s.read(key); err != nil {
			return err
		}
	}
	return nil
}

func (s *redisServer) Touched(context.Context) ([]Touch, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.catchUp()
	touched := s.touched
	s.touched = nil
	return touched, err
}

func (s *redisServer) URL(address string) string { return "redis://" + address }

func (s *redisServer) Save(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := s.do("SAVE"); err != nil {
		return err
	}
	return os.Rename(s.dump(), s.kind.template())
}

func (s *redisServer) Close() error {
	if s.conn != nil {
		_ = s.conn.Close()
	}
	return s.discard()
}
