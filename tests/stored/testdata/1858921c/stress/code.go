// Package kept has bugs whose plans 1858921c kept. The plans name source lines: edit no file here.
package kept

import (
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// cache drops its entry after a second.
type cache struct {
	mutex sync.Mutex
	entry *int
}

func newCache() *cache {
	c := &cache{entry: new(1)}
	time.AfterFunc(time.Second, func() {
		c.mutex.Lock()
		defer c.mutex.Unlock()
		c.entry = nil
	})
	return c
}

func (c *cache) has() bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return c.entry != nil
}

// get is wrong if the entry expires after the check.
func (c *cache) get() int {
	if !c.has() {
		return 0
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return *c.entry
}

// store keeps its lock after an error.
type store struct{ mutex sync.Mutex }

func (s *store) save(path string) error {
	s.mutex.Lock()
	if err := os.WriteFile(path, []byte("x"), 0o600); err != nil {
		return err
	}
	s.mutex.Unlock()
	return nil
}

func (s *store) close() {
	s.mutex.Lock()
	defer s.mutex.Unlock()
}

// firstByte panics if the connection breaks.
func firstByte(address string) (byte, error) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	data, _ := io.ReadAll(conn)
	return data[0], nil
}
