package excuses

import (
	"context"
	"testing"
	"time"

	"example.com/excuses/testutil"
)

const limit = 20 * time.Millisecond

func limited(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	t.Cleanup(cancel)
	return ctx
}

func TestFaultyDeadlockAfterTheTestsDeadline(t *testing.T) {
	var r Resolver
	r.Resolve(limited(t))
	r.Close()
}

func TestFaultyDeadlockAfterTheCodesDeadline(*testing.T) {
	var r Resolver
	r.ResolveWithin(limit)
	r.Close()
}

func TestFaultyDeadlockOnAnotherGoroutine(t *testing.T) {
	done := make(chan struct{})
	go func() {
		var r Resolver
		r.Resolve(limited(t))
		r.Close()
		close(done)
	}()
	<-done
}

func TestFaultyLostCallback(*testing.T) {
	done := make(chan struct{})
	Notify(func() { close(done) })
	<-done
}

func TestFaultyPanicAfterTheTestsDeadline(t *testing.T) {
	var q Queue
	q.Ask(limited(t))
	q.Close()
}

func TestFaultyPanicAfterTheCodesTimer(*testing.T) { NewToken().Spend() }

func TestFaultyPanicInTheCodesTimer(*testing.T) { NewToken().Hold() }

func TestFaultyPanicBesideAWatchdog(*testing.T) {
	defer Watchdog(time.Second).Stop()
	NewToken().Spend()
}

func TestTimingOfAWatchdog(t *testing.T) {
	defer Watchdog(limit).Stop()
	Must(Fetch(t.Context()))
}

func TestTimingOfAHelperFile(t *testing.T) {
	Within(t, limit, func() { Must(Fetch(t.Context())) })
}

func TestTimingOfAHelperPackage(*testing.T) {
	done := make(chan struct{})
	go func() { close(done) }()
	testutil.Await(done, limit)
}

func TestTimingOfMust(*testing.T) { Must(FetchWithin(limit)) }

func TestTimingOfAnAssertion(t *testing.T) {
	if err := FetchWithin(limit); err != nil {
		t.Error(err)
	}
}

// The deadlock follows from the failed assertion.
func TestTimingOfATestThatGivesUp(t *testing.T) {
	var r Resolver
	defer r.Close()
	if r.Resolve(limited(t)) == 0 {
		t.Fatal("no answer")
	}
}

func TestTimingOfAnInlinedHelper(t *testing.T) {
	done := testutil.Expect(limit)
	Must(Fetch(t.Context()))
	done.Store(true)
}
