package causes

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// panicOf returns what synctest.Test panics with.
func panicOf(t *testing.T, body func()) (text string) {
	defer func() { text = fmt.Sprint(recover()) }()
	synctest.Test(t, func(*testing.T) { body() })
	return ""
}

func TestSynctestPanicsAsUsual(t *testing.T) {
	for _, c := range []struct {
		want string
		body func()
	}{
		{"all goroutines in bubble are blocked", func() { time.Sleep(time.Hour); <-make(chan int) }},
		{"blocked goroutines remain", func() { go time.Sleep(time.Second) }},
		{"<nil>", func() { time.Sleep(time.Hour) }},
		{"<nil>", func() { <-time.After(1000 * time.Hour) }},
		{"<nil>", func() {
			done := make(chan struct{})
			time.AfterFunc(time.Minute, func() { time.Sleep(5 * time.Hour); close(done) })
			<-done
		}},
	} {
		if got := panicOf(t, c.body); !strings.Contains(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestSynctestLeak(t *testing.T) {
	synctest.Test(t, func(*testing.T) { Either(func() int { return 1 }, func() int { return 2 }) })
}
