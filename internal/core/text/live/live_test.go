package live

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// shown returns what a screen makes of a test that prints a status each second, for two minutes.
func shown(t *testing.T, isTerminal bool) string {
	file, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	t.Setenv(Variable, file.Name())
	var out strings.Builder
	synctest.Test(t, func(*testing.T) {
		screen := NewScreen(&out)
		screen.isTerminal = isTerminal
		stop := screen.Follow(file)
		time.Sleep(2550 * time.Millisecond)
		for run := range 120 {
			Status(fmt.Sprint("run ", run))
			time.Sleep(time.Second)
		}
		fmt.Fprintln(screen.Beside(&out), "ok")
		Print("found: a bug")
		stop()
	})
	return out.String()
}

func TestLogGetsAStatusEachMinute(t *testing.T) {
	if got := shown(t, false); got != "run 58\nrun 118\nok\nfound: a bug\n" {
		t.Errorf("got %q", got)
	}
}

func TestTerminalGetsOneLineOfProgress(t *testing.T) {
	got := shown(t, true)
	if !strings.Contains(got, "building and testing for 2s") || strings.Count(got, "\n") != 2 || !strings.HasSuffix(got, "\rrun 119\r       \rok\nfound: a bug\n") {
		t.Errorf("got %q", got)
	}
}

func TestNothingIsPrintedWithoutACommand(t *testing.T) {
	t.Setenv(Variable, "")
	if Print("found") {
		t.Error("the caller would not print the line itself")
	}
}
