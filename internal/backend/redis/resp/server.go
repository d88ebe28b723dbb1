package resp

import "time"

// Server is a Redis during one run. Calls never overlap. Command names are in upper case.
type Server interface {
	// Begin precedes every other call.
	Begin(Run)
	Connect(Client) Conn
	// Do runs a command of the test's own code. It does not block, and is no write for Failover.
	Do(command ...string) Value
	// TTL returns the time until a key expires, or 0.
	TTL(db int, key string) time.Duration
	// Settle resumes the blocked commands that can proceed. It returns the next timeout, or zero.
	Settle() (next time.Time)
	// Failover loses the scripts and the last writes, or all data if writes is negative. From then
	// on the server's clock is skewed. Every connection has been closed.
	Failover(writes int, skew time.Duration)
	// Save keeps the keys and functions. restore gives them to a server that has just begun.
	Save() (restore func(Server) error, err error)
	Close()
}

// Run is what a server needs to know of its run.
type Run struct {
	Seed uint64
	// LostWrites is how many writes the failovers of the plan can lose.
	LostWrites int
	// Fail ends the test with an error that is not a finding.
	Fail func(error)
}

// Conn is the server's end of a connection.
type Conn interface {
	// Send leads to one Client.Reply, now or later.
	Send(command []string)
	// Do runs a command that does not block, and hides it from the client.
	Do(command ...string) Value
	// Close may be called repeatedly.
	Close()
}

// Client receives the output of a connection.
type Client interface {
	// Reply completes a command. data may also hold pushed messages.
	Reply(data []byte)
	// Push delivers messages that complete no command.
	Push(data []byte)
	// Drop reports that the server has closed the connection.
	Drop()
}

// ScriptWatcher is a Client that learns each command of its scripts, if the server can tell.
type ScriptWatcher interface {
	ScriptRuns(command []string)
}

// CutReply returns the first value in a server's output that is not a pushed message, and its
// position. end is 0 if there is none.
func CutReply(data []byte) (reply Value, start, end int) {
	for {
		value, length := Cut(data[start:])
		if length == 0 {
			return Value{}, 0, 0
		} else if value.Kind != Push {
			return value, start, start + length
		}
		start += length
	}
}
