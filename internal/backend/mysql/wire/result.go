package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
)

// Error is the server's answer to a statement that has failed.
type Error struct {
	Code           uint16
	State, Message string
}

func (e *Error) Error() string { return fmt.Sprintf("%d %s", e.Code, e.Message) }

// Packet returns the error as a server sends it.
func (e *Error) Packet(sequence byte) []byte {
	body := binary.LittleEndian.AppendUint16([]byte{errorMarker}, e.Code)
	return Packet(sequence, append(body, "#"+e.State+e.Message...))
}

// ErrIncomplete says that an answer ends too early.
var ErrIncomplete = errors.New("the server has closed the connection")

const okMarker, nullMarker, endMarker, errorMarker = 0, 0xfb, 0xfe, 0xff

// Result is the answer to one statement. A query has columns.
type Result struct {
	Columns []Column
	// Matched is Affected, but also counts the rows that an UPDATE has left as they were.
	Affected, Matched uint64
	rows              [][]byte
	status            uint64
}

// InTransaction reports whether a transaction is open after the statement.
func (r Result) InTransaction() bool { return r.status&1 != 0 }

// Autocommits reports whether the session's variable autocommit is on.
func (r Result) Autocommits() bool { return r.status&2 != 0 }

func (r Result) hasMore() bool { return r.status&8 != 0 }

// Len counts the rows.
func (r Result) Len() int { return len(r.rows) }

// Rows decodes the answer to a Query.
func (r Result) Rows() [][]Value {
	rows := make([][]Value, len(r.rows))
	for i := range rows {
		rows[i] = r.Row(i)
	}
	return rows
}

// Row decodes one row of the answer to a Query.
func (r Result) Row(index int) []Value {
	row := reader{data: r.rows[index]}
	values := make([]Value, len(r.Columns))
	for i, column := range r.Columns {
		if row.startsWith(nullMarker) {
			row.bytes(1)
		} else {
			values[i] = Value{column.kind(), string(row.counted())}
		}
	}
	return values
}

// BinaryRow decodes one row of the answer to an Execute.
func (r Result) BinaryRow(index int) []Value {
	const unusedBits = 2
	row := reader{data: r.rows[index][1:]}
	nulls := row.bytes(uint64(len(r.Columns)+unusedBits+7) / 8)
	return row.binaryValues(r.Columns, func(i int) bool { return hasBit(nulls, i+unusedBits) })
}

// ParseResults reads an answer. With an error, it returns the results of the statements before.
func ParseResults(data []byte) (results []Result, err error) {
	all := reader{data: data}
	for {
		result, err := all.result()
		if err != nil {
			return results, err
		}
		results = append(results, result)
		if !result.hasMore() {
			return results, nil
		}
	}
}

// next returns a packet that is no error.
func (r *reader) next() (reader, error) {
	p := r.packet()
	switch {
	case len(p.data) == 0:
		return p, ErrIncomplete
	case !p.startsWith(errorMarker):
		return p, nil
	}
	p.bytes(1)
	failure := &Error{Code: uint16(p.fixed(2))}
	if p.startsWith('#') {
		failure.State = string(p.bytes(6)[1:])
	}
	failure.Message = string(p.data)
	return p, failure
}

func (r *reader) result() (result Result, err error) {
	first, err := r.next()
	if err != nil {
		return result, err
	}
	if first.number() == okMarker {
		result.Affected = first.number()
		first.number() // the last ID
		result.status = first.fixed(2)
		result.Matched = max(result.Affected, matchedIn(first.data))
		return result, nil
	}
	columns, _, err := r.list()
	if err != nil {
		return result, err
	}
	for _, body := range columns {
		result.Columns = append(result.Columns, parseColumn(body))
	}
	result.rows, result.status, err = r.list()
	return result, err
}

// matchedIn reads the message of an OK packet, such as "Rows matched: 2  Changed: 1".
func matchedIn(message []byte) uint64 {
	_, rest, ok := bytes.Cut(message, []byte("Rows matched: "))
	if !ok {
		return 0
	}
	number, _, _ := bytes.Cut(rest, []byte(" "))
	count, _ := strconv.ParseUint(string(number), 10, 64) // the server's number is valid
	return count
}

// list reads up to an EOF packet.
func (r *reader) list() (bodies [][]byte, status uint64, err error) {
	for {
		p, err := r.next()
		if err != nil {
			return nil, 0, err
		}
		if p.startsWith(endMarker) && len(p.data) < 9 {
			p.bytes(3) // the marker, and the count of warnings
			return bodies, p.fixed(2), nil
		}
		bodies = append(bodies, p.data)
	}
}
