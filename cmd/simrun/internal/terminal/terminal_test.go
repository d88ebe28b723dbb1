package terminal

import (
	"bytes"
	"strings"
	"testing"
)

func TestATerminalGetsColoursAndLinesThatFit(t *testing.T) {
	var screen bytes.Buffer
	p := &Painter{out: &screen, width: 60, colour: true}
	for _, part := range []string{
		"     0.000 s    312  worker-2    ✗ FAULT: crash, after attempt.fail, restarts in 5s\n  ok    I1", "   no-loss\n",
		"reproduce go run ./cmd/simrun --scenario crash-after-history-error --seed 1\nthe end",
	} {
		if _, err := p.Write([]byte(part)); err != nil {
			t.Fatal(err)
		}
	}
	if err := p.Flush(); err != nil {
		t.Fatal(err)
	}
	want := "\x1b[2m     0.000 s    312  \x1b[0mworker-2    \x1b[31m✗ FAULT: crash, after\x1b[0m\n" +
		strings.Repeat(" ", 33) + "attempt.fail, restarts in\n" + strings.Repeat(" ", 33) + "5s\n" +
		"\x1b[32m  ok\x1b[0m    I1   no-loss\n" +
		"\x1b[2mreproduce\x1b[0m go run ./cmd/simrun --scenario crash-after-history-error --seed 1\nthe end"
	if screen.String() != want {
		t.Errorf("got\n%q\nwant\n%q", screen.String(), want)
	}
}

func TestJSONIsNotDecorated(t *testing.T) {
	var screen bytes.Buffer
	p := &Painter{out: &screen, width: 20, colour: true}
	text := "{\n  \"violation\": \"✗ FAIL, and a long line\"\n}"
	if _, err := p.Write([]byte(text)); err != nil || screen.String() != text {
		t.Errorf("%q, %v", screen.String(), err)
	}
}

func TestProgressAppearsOnlyAfterADelay(t *testing.T) {
	var screen bytes.Buffer
	p := &Progress{out: &screen, width: 30, total: 100}
	p.Show(1, 0)
	if screen.Len() > 0 {
		t.Errorf("printed before the delay: %q", screen.String())
	}
	p.begin()
	p.Show(50, 2)
	p.Show(50, 2)
	p.Clear()
	p.begin()
	want := "\r  1 %  1 of 100 runs, 0 failed\x1b[K"
	if !strings.HasPrefix(screen.String(), want[:30]) || strings.Count(screen.String(), "50 of 100") != 1 ||
		!strings.HasSuffix(screen.String(), "\r\x1b[K") {
		t.Errorf("%q", screen.String())
	}
}
