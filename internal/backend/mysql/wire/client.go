package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
)

// ReadPacket returns one packet with its headers.
func ReadPacket(from io.Reader) ([]byte, error) {
	var data bytes.Buffer
	for size := int64(maxChunk); size == maxChunk; {
		var header [headerSize]byte
		if _, err := io.ReadFull(from, header[:]); err != nil {
			return nil, err
		}
		data.Write(header[:])
		size = int64(binary.LittleEndian.Uint32(header[:]) & maxChunk)
		if _, err := io.CopyN(&data, from, size); err != nil {
			return nil, err
		}
	}
	return data.Bytes(), nil
}

// LogIn answers the greeting of a new connection.
func LogIn(conn io.ReadWriter, database string) error {
	greeting, err := ReadPacket(conn)
	if err != nil {
		return err
	}
	if _, err := conn.Write(NewLogin(database).Packet(ParseGreeting(greeting))); err != nil {
		return err
	}
	for {
		answer, err := ReadPacket(conn)
		if err != nil {
			return err
		}
		if _, err := ParseResults(answer); !errors.Is(err, ErrIncomplete) { // or else it is a step of a plugin
			return err
		}
	}
}

// Run sends a script, and waits for its results.
func Run(conn io.ReadWriter, script string) ([]Result, error) {
	if _, err := conn.Write(Command(Query, script)); err != nil {
		return nil, err
	}
	var answer []byte
	for {
		chunk := make([]byte, 1024+len(answer)) // it doubles, since each round parses all again
		size, err := conn.Read(chunk)
		if err != nil {
			return nil, err
		}
		answer = append(answer, chunk[:size]...)
		if results, err := ParseResults(answer); !errors.Is(err, ErrIncomplete) {
			return results, err
		}
	}
}
