package journalfile

import (
	"bufio"
	"bytes"
	"compress/flate"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
)

const (
	// MaxEvents is several times what a run has at its limit of steps.
	MaxEvents = 10_000_000
	// MaxLine has room for the largest document in Extended JSON.
	MaxLine = 128 << 20
)

// Lines are the lines of a journal. They are kept compressed, so a saved run takes a small part of
// its size in memory until it is decoded. The zero value has none.
type Lines struct {
	Count int
	Size  int64 // of the lines, without their ends

	compressed bytes.Buffer
	compressor *flate.Writer
	digest     hash.Hash
	sink       *bufio.Writer
}

// Add appends a line.
func (l *Lines) Add(line []byte) {
	if l.sink == nil {
		l.compressor, _ = flate.NewWriter(&l.compressed, flate.BestSpeed) // the level is valid
		l.digest = sha256.New()
		l.sink = bufio.NewWriterSize(io.MultiWriter(l.compressor, l.digest), 1<<16)
	}
	l.Count++
	l.Size += int64(len(line))
	_, _ = l.sink.Write(line) // into memory
	_ = l.sink.WriteByte('\n')
}

// Close ends the lines, and returns their hash, or "" if there are none.
func (l *Lines) Close() string {
	if l.Count == 0 {
		return ""
	}
	_, _ = l.sink.Flush(), l.compressor.Close() // into memory
	l.sink, l.compressor = nil, nil
	return hex.EncodeToString(l.digest.Sum(nil))
}

// All yields the lines, once they are closed.
func (l *Lines) All(yield func(string) bool) {
	in := bufio.NewReader(flate.NewReader(bytes.NewReader(l.compressed.Bytes())))
	for range l.Count {
		line, err := in.ReadString('\n')
		if err != nil {
			panic(fmt.Sprint("journalfile: the lines are not closed: ", err))
		}
		if !yield(line[:len(line)-1]) {
			return
		}
	}
}
