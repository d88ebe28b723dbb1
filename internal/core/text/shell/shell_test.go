package shell

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestTheShellReadsBackWhatJoinWrites(t *testing.T) {
	words := []string{"", "a b", "doesn't", "$HOME", "*", "~", "#", "a\n", `\`, "заказ", "[a]", "{a,b}"}
	out, err := exec.Command("sh", "-c", "printf '%s|' "+Join(words...)).Output()
	if want := strings.Join(words, "|") + "|"; string(out) != want {
		t.Errorf("got %q, %v; want %q", out, err, want)
	}
}

func TestRunPatternSelectsOneSubtest(t *testing.T) {
	for _, name := range []string{"retry (twice)", "1+1", "11", "a|b", "a", "[x/y", "заказ"} {
		t.Run(name, func(t *testing.T) {
			if os.Getenv("SHELL_TEST_CHILD") != "" {
				t.Logf("ran %s.", name)
				return
			}
			t.Setenv("SHELL_TEST_CHILD", "1")
			out, err := exec.Command(os.Args[0], "-test.v", "-test.run", RunPattern(t.Name())).Output()
			if strings.Count(string(out), "ran ") != 1 || !strings.Contains(string(out), "ran "+name+".") {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}
