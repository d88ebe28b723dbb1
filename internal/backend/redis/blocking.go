package redis

// A blocking command does not block inside MULTI, so it is polled there, on a separate peer, until
// it has a result or times out.

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alicebob/miniredis/v2/proto"
)

type wait struct {
	command []string
	peer    *peer
	until   time.Time // zero means no timeout
}

// timeoutOf returns 0 for a malformed timeout, which the server then rejects.
func timeoutOf(command []string) (timeout time.Duration, blocks bool) {
	at, unit := 0, time.Second
	switch command[0] {
	case "BLPOP", "BRPOP", "BRPOPLPUSH", "BLMOVE", "BZPOPMIN", "BZPOPMAX":
		at = len(command) - 1
	case "BLMPOP", "BZMPOP":
		at = 1
	case "XREAD", "XREADGROUP":
		at, unit = streamOption(command, "BLOCK"), time.Millisecond
	}
	if at == 0 || at >= len(command) {
		return 0, false
	}
	number, _ := strconv.ParseFloat(command[at], 64)
	return time.Duration(number * float64(unit)), true
}

// streamOption returns the index after an option of XREAD or XREADGROUP, or 0.
func streamOption(command []string, name string) int {
	for i := 1; i < len(command); i++ {
		switch strings.ToUpper(command[i]) {
		case name:
			return i + 1
		case "STREAMS":
			return 0
		case "GROUP":
			i += 2
		}
	}
	return 0
}

// block takes over a blocking command, and reports whether it is one.
func (c *session) block(command []string) bool {
	timeout, blocks := timeoutOf(command)
	if !blocks {
		return false
	}
	w := &wait{command: command, peer: c.store.newPeer(0)}
	if c.login != nil {
		w.peer.do(c.login...)
	}
	w.peer.do("SELECT", strconv.Itoa(c.db))
	if w.peer.Resp3 = c.peer.Resp3; timeout > 0 {
		w.until = time.Now().Add(timeout)
	}
	if command[0] == "XREAD" {
		w.pinLastIDs()
	}
	c.wait, c.store.blocked = w, append(c.store.blocked, c)
	return true
}

// pinLastIDs replaces "$" with the current last ID, since "$" would advance with every retry.
func (w *wait) pinLastIDs() {
	streams := w.command[streamOption(w.command, "STREAMS"):]
	keys, ids := streams[:len(streams)/2], streams[len(streams)/2:]
	for i, key := range keys {
		if ids[i] != "$" {
			continue
		}
		ids[i] = "0-0"
		if last, _ := proto.ReadArray(w.peer.do("XREVRANGE", key, "+", "-", "COUNT", "1")); len(last) > 0 {
			entry, _ := proto.ReadArray(last[0])
			ids[i], _ = proto.ReadString(entry[0])
		}
	}
}

// retry reports whether the command has finished.
func (c *session) retry() bool {
	w := c.wait
	w.peer.do("MULTI")
	reply := w.peer.do(w.command...)
	if result := c.store.write(w.peer, []string{"EXEC"}); reply == "+QUEUED\r\n" {
		reply = strings.TrimPrefix(result, "*1\r\n")
	}
	if isNil(reply) && (w.until.IsZero() || time.Now().Before(w.until)) {
		return false
	}
	c.unblock()
	c.reply(w.command, reply)
	return true
}

func (c *session) unblock() {
	c.wait = nil
	c.store.blocked = slices.DeleteFunc(c.store.blocked, func(other *session) bool { return other == c })
}
