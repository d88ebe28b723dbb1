package live

import (
	"fmt"
	"io"
	"os"
	"testing"
)

func TestRescueReachesTheConsoleOfAPlainGoTest(t *testing.T) {
	t.Setenv(Variable, "")
	t.Setenv(ConsoleVariable, "")
	if Rescue("finding 1") {
		t.Error("no console has got the text")
	}
	screen, console, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer screen.Close()
	t.Setenv(ConsoleVariable, fmt.Sprint("/proc/self/fd/", console.Fd()))
	isShown := Rescue("finding 1")
	console.Close()
	if text, err := io.ReadAll(screen); !isShown || string(text) != "finding 1\n" {
		t.Errorf("the console has %q: %v", text, err)
	}
}
