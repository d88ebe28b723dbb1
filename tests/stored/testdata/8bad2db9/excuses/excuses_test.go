package excuses

import (
	"context"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"example.com/excuses/storetest"
	"example.com/excuses/wiring"
)

func limited(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func TestFaultyInAFileThatImportsTesting(*testing.T) { NewToken().Spend() }

func TestFaultyInAPackageThatIsNamedAsAHelper(*testing.T) { wiring.Pay() }

// Its kept plan has the seed of the one wrong input.
func TestFaultyForARareInput(t *testing.T) {
	_ = limited(t)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Minute)
		if rand.N(2000) == 570 {
			t.Error("it is wrong for one input")
		}
	})
}

func TestSoundExport(*testing.T) { Export() }

var kept *[64]byte

// Its kept plan is for a bug that is fixed, and has no line for the machine.
func TestSoundCountOfAllocations(t *testing.T) {
	Must(Fetch(context.Background()))
	if testing.AllocsPerRun(10, func() { kept = new([64]byte) }) != 1 {
		t.Error("it does not allocate once")
	}
}

func TestTimingOfANestedMust(t *testing.T) { Must(Fetch(limited(t))) }

func TestTimingOfAHelperPackage(*testing.T) {
	done := make(chan struct{})
	go func() { close(done) }()
	storetest.Await(done, 5*time.Second)
}

func TestTimingOfAnAssertionAfterTheCodesTimer(t *testing.T) {
	var a Alarm
	a.Set()
	if a.Rings.Load() {
		t.Error("it rings at once")
	}
}

func TestTimingOfTheTestsTicker(*testing.T) {
	tick := time.NewTicker(5 * time.Second)
	defer tick.Stop()
	work, done := make(chan int, 1), make(chan int, 1)
	go func() {
		select {
		case value := <-work:
			done <- value
		case <-tick.C:
		}
	}()
	go func() { work <- 1 }()
	<-done
}
