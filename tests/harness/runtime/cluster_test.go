//go:build fencepost_integration

package runtime

// Twins for the faults of clusters: cut links, splits, silent peers and losses that last.

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// needs checks a pair of twins, and that the search misses the bug without these kinds of fault.
func needs(t *testing.T, invariant string, world func(fixed bool) func(*simtest.World), kinds ...faults.Kind) {
	t.Helper()
	twins.Check(t, invariant, world(false), world(true))
	t.Run("without", func(t *testing.T) {
		twins.NeedRuntime(t)
		report, err := simtest.Explore(simtest.Options{Without: kinds, Runs: simtest.NoRuns, Budget: time.Hour}, world(false))
		if err != nil {
			t.Fatal(err)
		}
		if len(report.Failures) > 0 {
			t.Error("another fault finds it:", simtest.Describe(&report.Failures[0]))
		}
	})
}

// gossip is a UDP socket, on which a process asks its peers a question and counts their answers.
type gossip struct {
	net.PacketConn
	answers chan string
}

func listenForGossip(answer func(question string) string) (*gossip, error) {
	conn, err := net.ListenPacket("udp", ":7000")
	if err != nil {
		return nil, err
	}
	g := &gossip{conn, make(chan string, 100)}
	go func() {
		for buffer := make([]byte, 100); ; {
			n, from, err := conn.ReadFrom(buffer)
			if err != nil {
				return
			}
			if question, is := strings.CutPrefix(string(buffer[:n]), "?"); !is {
				g.answers <- string(buffer[:n])
			} else if text := answer(question); text != "" {
				_, _ = conn.WriteTo([]byte(text), from) // a datagram may be lost anyway
			}
		}
	}()
	return g, nil
}

// ask returns the distinct answers to this very question that arrive within 100 ms.
func (g *gossip) ask(question string, peers ...string) (answers []string) {
	for _, peer := range peers {
		if to, err := net.ResolveUDPAddr("udp", peer+":7000"); err == nil {
			_, _ = g.WriteTo([]byte("?"+question), to)
		}
	}
	for timeout := time.After(100 * time.Millisecond); ; {
		select {
		case text := <-g.answers:
			if answer, is := strings.CutPrefix(text, question+":"); is && !slices.Contains(answers, answer) {
				answers = append(answers, answer)
			}
		case <-timeout:
			return answers
		}
	}
}

// staleLeader has a leader that steps down when its client has been silent for a while, which a
// partition of the whole process brings about. Only the fixed one also steps down when its
// follower has not confirmed it for as long.
func staleLeader(fixed bool) func(*simtest.World) {
	return func(w *simtest.World) {
		stale, deposed, done := w.Never("no read is stale"), false, false
		w.Until(func() bool { return done })
		w.Driver("client", "follower")
		w.Go("follower", func(ctx context.Context, _ *simtest.Process) error {
			var heard atomic.Pointer[time.Time]
			heard.Store(new(time.Now()))
			_, err := listenForGossip(func(question string) string {
				if deposed = deposed || time.Since(*heard.Load()) > 10*time.Second; deposed {
					return ""
				}
				heard.Store(new(time.Now()))
				return question + ":yes"
			})
			for ; err == nil && ctx.Err() == nil; time.Sleep(4 * time.Second) {
				deposed = deposed || time.Since(*heard.Load()) > 10*time.Second
			}
			return err
		})
		w.Go("leader", func(ctx context.Context, p *simtest.Process) error {
			leads, asked := p.Life() == 1, time.Now()
			var confirmed atomic.Pointer[time.Time]
			confirmed.Store(new(asked))
			g, err := listenForGossip(func(question string) string {
				leads = leads && time.Since(asked) < 7*time.Second && (!fixed || time.Since(*confirmed.Load()) < 7*time.Second)
				if asked = time.Now(); leads && deposed {
					stale.Saw(p, "a read after the follower took over")
				}
				return question + ":value"
			})
			for ; err == nil && ctx.Err() == nil; time.Sleep(2 * time.Second) {
				if began := time.Now(); len(g.ask(began.String(), "follower")) > 0 {
					confirmed.Store(&began)
				}
			}
			return err
		})
		w.Go("client", func(context.Context, *simtest.Process) error {
			g, err := listenForGossip(func(string) string { return "" })
			for i := 0; err == nil && i < 4; i++ {
				time.Sleep(5 * time.Second)
				g.ask(fmt.Sprint(i), "leader")
			}
			done = true
			return err
		})
	}
}

func TestTheSearchCutsALeaderFromItsFollowersAlone(t *testing.T) {
	twins.NeedRuntime(t)
	report, err := simtest.Explore(simtest.Options{Runs: simtest.NoRuns}, func(w *simtest.World) {
		alone, done := w.Never("the leader has a follower, or no clients"), false
		w.Until(func() bool { return done })
		w.Driver("c1", "c2")
		for _, name := range []string{"f1", "f2", "c1", "c2"} {
			w.Go(name, func(ctx context.Context, _ *simtest.Process) error {
				_, err := listenForGossip(func(question string) string { return question + ":" + name })
				<-ctx.Done()
				return err
			})
		}
		w.Go("leader", func(_ context.Context, p *simtest.Process) error {
			g, err := listenForGossip(func(string) string { return "" })
			for i := 0; err == nil && i < 2; i++ {
				time.Sleep(time.Second)
				if answers := g.ask(fmt.Sprint(i), "f1", "f2", "c1", "c2"); slices.Equal(slices.Sorted(slices.Values(answers)), []string{"c1", "c2"}) {
					alone.Saw(p, "only the clients answer")
				}
			}
			done = true
			return err
		})
	})
	if err != nil || len(report.Failures) == 0 {
		t.Fatalf("no single fault has done it: %v", err)
	}
	if plan := report.Failures[0].Outcome.Plan; len(plan.Faults) != 1 || plan.Faults[0].Peers != "f1,f2" {
		t.Errorf("want one cut from f1 and f2, got %v", plan)
	}
}

func TestAStaleLeaderServesReads(t *testing.T) {
	needs(t, "no read is stale", staleLeader, faults.CutLink, faults.CutOutbound, faults.CutInbound)
}

// evenQuorum has four members, which elect a leader every second. A member votes once in each
// round, and stands only if no member before it has asked lately. The faulty ones take two votes
// for a majority.
func evenQuorum(fixed bool) func(*simtest.World) {
	return func(w *simtest.World) {
		members, start := []string{"a", "b", "c", "d"}, time.Now()
		round := func() int { return int(time.Since(start) / time.Second) }
		leaders, twoLeaders := map[int]int{}, w.Never("two members lead for three rounds")
		for i, name := range members {
			voted := -1 // stands for its disk
			w.Go(name, func(_ context.Context, p *simtest.Process) error {
				var mutex sync.Mutex
				follows, heard := name, 0
				followsAnother := func() bool {
					mutex.Lock()
					defer mutex.Unlock()
					return follows < name && round()-heard <= 2
				}
				vote := func(candidate string, in int) bool {
					mutex.Lock()
					defer mutex.Unlock()
					if candidate <= follows || round()-heard > 2 {
						follows, heard = candidate, round()
					}
					granted := candidate == follows && in > voted
					if granted {
						voted = in
					}
					return granted
				}
				g, err := listenForGossip(func(question string) string {
					if in, _ := strconv.Atoi(question[1:]); vote(question[:1], in) {
						return question + ":" + name
					}
					return ""
				})
				for err == nil && round() < 7 {
					in := round() + 1
					time.Sleep(time.Until(start.Add(time.Duration(in)*time.Second + time.Duration(i)*200*time.Millisecond)))
					if followsAnother() || !vote(name, in) {
						continue
					}
					votes := 1 + len(g.ask(fmt.Sprint(name, in), slices.Delete(slices.Clone(members), i, i+1)...))
					if votes > len(members)/2 || !fixed && votes == len(members)/2 {
						if leaders[in]++; min(leaders[in], leaders[in-1], leaders[in-2]) > 1 {
							twoLeaders.Saw(p, "another leader")
						}
					}
				}
				return err
			})
		}
	}
}

func TestAnEvenSplitElectsTwoLeaders(t *testing.T) {
	needs(t, "two members lead", evenQuorum, faults.SplitNetwork, faults.CutLink, faults.CutOutbound, faults.CutInbound)
}

// standby has a primary that does a job, and a standby that never takes over unless it is fixed.
func standby(fixed bool) func(*simtest.World) {
	return func(w *simtest.World) {
		done, finished := w.AtLeastOnce("the job is done", "job"), false
		w.Serve("queue.example", http.NotFoundHandler())
		w.MayLose(1, "primary", "standby")
		w.Until(func() bool { return finished })
		w.Go("primary", worker(done, &finished, time.Second))
		wait := 30 * time.Second
		if !fixed {
			wait *= 1000 // a unit mixed up
		}
		w.Go("standby", worker(done, &finished, wait))
	}
}

func worker(done *simtest.Tally, finished *bool, wait time.Duration) func(context.Context, *simtest.Process) error {
	return func(ctx context.Context, p *simtest.Process) error {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(wait):
		}
		_, err := post(ctx, http.DefaultClient, "http://queue.example/take")
		if err == nil {
			done.Did(p, "job")
			*finished = true
		}
		return err
	}
}

func TestATakeoverNeverHappens(t *testing.T) {
	needs(t, "the job is done", standby, faults.SilentCrash)
}

func TestNoPlanLosesMoreProcessesThanTheTestAllows(t *testing.T) {
	twins.NeedRuntime(t)
	for allowed, wantFailure := range map[int]bool{2: false, 3: true} {
		report, err := simtest.Explore(simtest.Options{Runs: 300, Budget: time.Hour}, func(w *simtest.World) {
			done, finished := w.AtLeastOnce("the job is done", "job"), false
			w.Serve("queue.example", http.NotFoundHandler())
			w.MayLose(allowed, "a", "b", "c")
			w.Until(func() bool { return finished })
			for _, name := range []string{"a", "b", "c"} {
				w.Go(name, worker(done, &finished, time.Second))
			}
		})
		if err != nil || len(report.Failures) > 0 != wantFailure {
			t.Errorf("%d may be lost: %v, %v", allowed, report, err)
		}
	}
}

// silentPeer has a client that waits for a slow answer without a deadline. The fixed one has Go's
// default keep-alive.
func silentPeer(fixed bool) func(*simtest.World) {
	return func(w *simtest.World) {
		answered := false
		w.Until(func() bool { return answered })
		w.Finally("the client gets its answer", func() error {
			if !answered {
				return io.ErrNoProgress
			}
			return nil
		})
		w.Go("server", func(context.Context, *simtest.Process) error {
			listener, err := net.Listen("tcp", ":7000")
			for err == nil {
				var conn net.Conn
				if conn, err = listener.Accept(); err == nil {
					time.Sleep(time.Second)
					_, _ = conn.Write([]byte("!")) // the client retries
				}
			}
			return err
		})
		w.Go("client", func(context.Context, *simtest.Process) error {
			dialer := net.Dialer{KeepAlive: -1}
			if fixed {
				dialer.KeepAlive = 0
			}
			conn, err := dialer.Dial("tcp", "server:7000")
			if err == nil {
				_, err = conn.Read(make([]byte, 1))
			}
			answered = err == nil
			return err
		})
	}
}

func TestAReadWithoutKeepAliveWaitsForEver(t *testing.T) {
	needs(t, "the client gets", silentPeer, faults.SilentCrash, faults.HalfOpen)
}

func TestWhatAPeerOfAVanishedHostSees(t *testing.T) {
	twins.NeedRuntime(t)
	for _, c := range []struct {
		span            string
		keepAlive, send bool
		want            string
	}{
		{"span=5s", true, false, "16s connection reset by peer"},
		{"", true, false, "2m31s connection timed out"},
		{"span=5s", false, true, "6s connection reset by peer"},
		{"", true, true, "15m2s connection timed out"},
		{"span=5s", false, false, "1h0m0s i/o timeout"},
	} {
		got, plan := "", "fault silent-crash process=server point=time.1s "+c.span
		_, err := simtest.Explore(simtest.Options{Plan: plan, Limit: 2 * time.Hour}, func(w *simtest.World) {
			w.Until(func() bool { return got != "" })
			w.Go("server", func(ctx context.Context, _ *simtest.Process) error {
				_, err := net.Listen("tcp", ":7000")
				<-ctx.Done()
				return err
			})
			w.Go("client", func(context.Context, *simtest.Process) error {
				began := time.Now()
				conn, err := net.Dial("tcp", "server:7000")
				if err != nil {
					return err
				}
				_, _ = conn.(*net.TCPConn).SetKeepAlive(c.keepAlive), conn.SetDeadline(began.Add(time.Hour))
				if time.Sleep(2 * time.Second); c.send {
					_, _ = conn.Write([]byte("x")) // which only fills the buffer
				}
				_, err = conn.Read(make([]byte, 1))
				got = fmt.Sprint(time.Since(began).Round(time.Second), err.Error()[strings.LastIndex(err.Error(), ": ")+1:])
				return nil
			})
		})
		if err != nil || strings.Join(strings.Fields(got), "") != strings.Join(strings.Fields(c.want), "") {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}
