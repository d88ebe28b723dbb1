package differential

// Package testing ends the binary for each broken test here.

import (
	"os"
	"sync"
	"testing"
)

var (
	tearingDown = make(chan struct{})
	leftBehind  sync.WaitGroup
)

func TestMain(m *testing.M) {
	m.Run()
	close(tearingDown)
	leftBehind.Wait()
}

func TestBrokenLateLog(t *testing.T) {
	leftBehind.Go(func() {
		<-tearingDown
		t.Log("the worker ends")
	})
}

func TestBrokenLateError(t *testing.T) {
	leftBehind.Go(func() {
		<-tearingDown
		t.Error("the worker has failed")
	})
}

func TestSoundLogInCleanup(t *testing.T) {
	var worker sync.WaitGroup
	t.Cleanup(worker.Wait)
	worker.Go(func() {
		<-t.Context().Done()
		t.Log("the worker ends")
	})
}

func TestBrokenExit(*testing.T) {
	os.Exit(0)
}
