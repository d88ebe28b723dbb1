package wire

import (
	"bytes"
	"database/sql"
	"fmt"
	"testing"
	"time"
)

func TestLargePacketsAreSplitAndJoined(t *testing.T) {
	for _, length := range []int{0, maxChunk - 1, maxChunk, maxChunk + 1} {
		want := bytes.Repeat([]byte{7}, length)
		packet := Packet(0, want)
		body, size := Cut(append(packet, "next"...))
		_, ofPart := Cut(packet[:len(packet)-1])
		if !bytes.Equal(body, want) || size != len(packet) || ofPart != 0 {
			t.Errorf("%d bytes: got %d in a packet of %d, and %d of a part", length, len(body), size, ofPart)
		}
	}
}

func TestParametersAreDecoded(t *testing.T) {
	const head, nulls, types = "\x17\x01\x00\x00\x00\x00\x01\x00\x00\x00", "\x02", "\x01" + "\x02\x00\x08\x00\x01\x80\x0c\x00\xfe\x00"
	body := []byte(head + nulls + types + "\xfe\xff" + "\xff" + "\x04\xea\x07\x01\x02" + "\x02a'")
	p := &Prepared{parameters: make([]Column, 5)}
	for size := range body {
		if values := p.Bind(body[:size]); len(values) != 5 {
			t.Errorf("a request that is cut at %d gives %v", size, values)
		}
	}
	var got []string
	for _, value := range p.Bind(body) {
		got = append(got, value.SQL())
	}
	if fmt.Sprint(got) != "[-2 NULL 255 '2026-01-02 00:00:00' 'a''']" {
		t.Error(got)
	}
}

func scanned[T any](kind Kind, text string) string {
	var target T
	if err := (Value{kind, text}).Scan(&target); err != nil {
		return err.Error()
	}
	return fmt.Sprint(target)
}

func TestScanConvertsOrSaysWhyNot(t *testing.T) {
	for want, got := range map[string]string{
		"true":     scanned[bool](Number, "1"),
		"1.5":      scanned[float64](Number, "1.50"),
		"{7 true}": scanned[sql.NullInt64](Number, "7"),
		"<nil>":    scanned[*uint](Null, ""),

		"2026-01-02 03:04:05.6 +0000 UTC":     scanned[time.Time](Time, "2026-01-02 03:04:05.600"),
		"int cannot hold NULL: use a pointer": scanned[int](Null, ""),
		"time.Time cannot hold its value":     scanned[time.Time](Text, "soon"),

		`strconv.ParseInt: parsing "300": value out of range`: scanned[int8](Number, "300"),
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
