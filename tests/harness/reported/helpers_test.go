//go:build fencepost_integration

package reported

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

// progress is a liveness check: the run goes on until each step is done.
type progress struct {
	steps []string
	done  map[string]bool
	tally *simtest.Tally
}

func expect(w *simtest.World, invariant string, steps int) *progress {
	g := &progress{done: map[string]bool{}}
	for i := range steps {
		g.steps = append(g.steps, fmt.Sprint("step ", i+1))
	}
	g.tally = w.AtLeastOnce(invariant, g.steps...)
	w.Until(g.finished)
	return g
}

func (g *progress) finished() bool { return len(g.done) == len(g.steps) }

// did reports step i, counted from 0. A program of World.Exec passes nil for p.
func (g *progress) did(p *simtest.Process, i int) {
	g.tally.Did(p, g.steps[i]) // first, because a process that has crashed stops here
	g.done[g.steps[i]] = true
}

// advance reports the next step, if one is left.
func (g *progress) advance(p *simtest.Process) {
	if !g.finished() {
		g.did(p, len(g.done))
	}
}

// statusError is an HTTP status other than 200.
type statusError int

func (s statusError) Error() string { return http.StatusText(int(s)) }

// post sends an empty POST, which net/http does not repeat once it is written.
func post(url string, timeout time.Duration) (string, error) {
	response, err := (&http.Client{Timeout: timeout}).Post(url, "text/plain", nil)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", statusError(response.StatusCode)
	}
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

// serveTCP adds a process that handles each connection to its port 80.
func serveTCP(w *simtest.World, name string, handle func(net.Conn)) {
	w.Exec(name, simtest.Program{Main: func() {
		listener, err := net.Listen("tcp", ":80")
		exitOn(err)
		for {
			conn, err := listener.Accept()
			exitOn(err)
			go func() {
				defer conn.Close()
				handle(conn)
			}()
		}
	}})
}

func echo(conn net.Conn) { _, _ = io.Copy(conn, conn) }

func dial(host string) (net.Conn, error) { return net.DialTimeout("tcp", host+":80", 3*time.Second) }

// exitOn ends a program of World.Exec after an error. It then restarts.
func exitOn(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
