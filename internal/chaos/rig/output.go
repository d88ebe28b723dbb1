package rig

// What the processes print.

import (
	"bytes"
	"strings"
	"sync"
	"unicode"

	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// tail keeps the end of a process's standard error.
type tail struct {
	mu   sync.Mutex
	text []byte
}

const maxTailBytes = 2000

func (t *tail) Write(text []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, text...)
	t.text = t.text[max(0, len(t.text)-maxTailBytes):]
	return len(text), nil
}

// quoted is the text for an error message, without the secrets of the connection string.
func (t *tail) quoted(uri string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := string(t.text)
	if len(text) == maxTailBytes { // The first word may be the end of a secret.
		text = strings.TrimLeftFunc(text, func(r rune) bool { return !unicode.IsSpace(r) })
	}
	if text == "" {
		return ""
	}
	return "\n  " + strings.ReplaceAll(strings.TrimSpace(redact.Log(text, uri)), "\n", "\n  ")
}

// lineWriter passes each line of a guarded process on to its observer.
type lineWriter struct {
	process *Process
	pending []byte
}

// maxLine bounds a line that has no end yet. It is far longer than a timeline shows, so that a
// secret is masked before it is cut.
const maxLine = 16 << 10

func (w *lineWriter) Write(text []byte) (int, error) {
	p := w.process
	if !p.IsGuarded {
		return len(text), nil
	}
	for part := range bytes.Lines(text) {
		w.pending = append(w.pending, part[:min(len(part), maxLine-len(w.pending))]...)
		if !bytes.HasSuffix(part, []byte("\n")) {
			continue
		}
		if line := strings.TrimRight(string(w.pending), "\r\n\t "); line != "" {
			p.Observer.Output(redact.Log(line, p.rig.options.URI))
		}
		w.pending = w.pending[:0]
	}
	return len(text), nil
}
