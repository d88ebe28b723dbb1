package executor

import "testing"

func TestTheStatesOfAnExecution(t *testing.T) {
	for name, c := range map[string]struct {
		triggers []trigger
		want     state
	}{
		"a success":                      {[]trigger{handlerEnded, successStored, workDone}, overWithSuccess},
		"a success in a batch":           {[]trigger{handlerEnded, batchSent, successStored, workDone}, overWithSuccess},
		"a failure":                      {[]trigger{handlerEnded, workDone}, overWithoutSuccess},
		"a batch without a result":       {[]trigger{handlerEnded, batchSent, workDone}, overWithoutSuccess},
		"a lost lease stays lost":        {[]trigger{leaseGone, handlerEnded}, lost},
		"a heartbeat after the success":  {[]trigger{handlerEnded, leaseGone, successStored, leaseGone}, succeeded},
		"a heartbeat after a batch":      {[]trigger{handlerEnded, batchSent, leaseGone}, inBatch},
		"a panic before the handler ran": {[]trigger{workDone, leaseGone}, overWithoutSuccess},
	} {
		got := running
		for _, next := range c.triggers {
			got.on(next)
		}
		if got != c.want {
			t.Errorf("%s: got the state %d, want %d", name, got, c.want)
		}
	}
}

func TestEveryExecutionCanEnd(t *testing.T) {
	for from := running; !from.isOver(); from++ {
		to := from
		to.on(workDone)
		if !to.isOver() {
			t.Errorf("the state %d goes to %d, in which the heartbeats would go on for ever", from, to)
		}
	}
}

func TestASuccessBeforeTheHandlerIsABug(t *testing.T) {
	s := running
	defer func() {
		if recover() == nil || s != running {
			t.Errorf("it went to the state %d", s)
		}
	}()
	s.on(successStored)
}
