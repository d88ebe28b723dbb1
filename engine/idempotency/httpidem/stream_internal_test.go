package httpidem

import (
	"bytes"
	"testing"
	"time"
)

func TestBoundaryIsSkippedAcrossWrites(t *testing.T) {
	const boundary = "aab"
	b := &requestBody{mediaType: "multipart/form-data", contentType: "multipart/form-data; boundary=" + boundary}
	text := []byte("--aab\r\na aaaab aa\r\n--aab--a")
	without := &streamHash{hash: b.newHash("stream")}
	_, _ = without.Write(bytes.ReplaceAll(text, []byte(boundary), nil))
	want := without.fingerprint(longLabel, 1)
	for size := 1; size <= len(text); size++ {
		h := b.beginStream()
		for rest := text; len(rest) > 0; rest = rest[min(size, len(rest)):] {
			if n, err := h.Write(rest[:min(size, len(rest))]); n != min(size, len(rest)) || err != nil {
				t.Fatal(n, err)
			}
		}
		if got := h.fingerprint(longLabel, 1); got != want {
			t.Errorf("in pieces of %d bytes: %s, want %s", size, got, want)
		}
	}
}

func TestRetryAfterRoundsUpToOneSecond(t *testing.T) {
	for wait, want := range map[time.Duration]string{0: "1", 1: "1", time.Second: "1", time.Second + 1: "2", 30 * time.Second: "30"} {
		if got := seconds(wait); got != want {
			t.Errorf("%v: %s, want %s", wait, got, want)
		}
	}
}
