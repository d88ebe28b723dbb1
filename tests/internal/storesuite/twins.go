package storesuite

import (
	"sync"
	"time"
)

// twin is an application with one bug, which app.isFixed removes.
type twin struct {
	name  string
	paths []string
	// serve takes the number of the step, from 1. poll may be nil.
	serve func(a *app, step int) error
	poll  func(a *app) error
	// story has lines of the bug's finding, and cause is one of its causes.
	story, cause string
}

const unknownResult = "unknown result"

var races = []twin{
	{
		name: "lost update", paths: []string{"/bold", "/italic"}, serve: (*app).setFlag,
		story: "finding 1: POST /bold races with POST /italic …\nif … comes between …\n.go:…", cause: "no fault",
	},
	{
		name: "check then act", paths: []string{"/ada", "/bob"}, serve: (*app).takeSeat,
		story: "finding 1: POST /ada races with POST /bob …\nif … comes between …\n.go:…", cause: "no fault",
	},
}

var failedCalls = []twin{
	{
		name: "two writes", paths: []string{"/order"}, serve: (*app).order,
		story: "finding 1: POST /order stops halfway and loses …\n.go:… done", cause: "crash",
	},
	{
		name: "lost reply at the commit", paths: []string{"/credit"}, serve: (*app).credit,
		story: "finding 1: POST /credit repeats …\ndone, but the reply was lost", cause: unknownResult,
	},
	{
		name: "swallowed error", paths: []string{"/attach"}, serve: (*app).attach,
		story: "finding 1: POST /attach loses …\n.go:… fails…", cause: "failed call",
	},
	{
		name: "claim without a lease", paths: []string{"/job"}, serve: (*app).enqueue, poll: (*app).work,
		story: "finding 1: POST /job …loses …\n.go:… done", cause: "crash",
	},
}

type app struct {
	Client
	isFixed bool
	mutex   sync.Mutex
}

func (a *app) setFlag(step int) error {
	for {
		flags, err := a.Read("head")
		if err != nil || flags&step != 0 {
			return err
		}
		if !a.isFixed {
			return a.Write(Value{"head", flags | step})
		}
		if ok, err := a.WriteIf(flags, Value{"head", flags | step}); ok || err != nil {
			return err
		}
	}
}

func (a *app) takeSeat(step int) error {
	seatAndTicket := []Value{{"head", step}, {Names[step], 1}}
	if owner, err := a.Read("head"); err != nil || owner != 0 {
		return err
	}
	if !a.isFixed {
		return a.Write(seatAndTicket...)
	}
	_, err := a.WriteIf(0, seatAndTicket...)
	return err
}

func (a *app) order(int) error {
	if a.isFixed {
		_, err := a.WriteIf(0, Value{"head", 1}, Value{"part1", 1})
		return err
	}
	if isNew, err := a.WriteIf(0, Value{"head", 1}); !isNew {
		return err
	}
	return a.Write(Value{"part1", 1})
}

func (a *app) credit(int) error {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	if isDone, err := a.Read("head"); err != nil || isDone != 0 {
		return err
	}
	add := func() error {
		balance, err := a.Read("part1")
		if err != nil {
			return err
		}
		if !a.isFixed {
			return a.Write(Value{"part1", balance + 5}, Value{"head", 1})
		}
		_, err = a.WriteIf(0, Value{"head", 1}, Value{"part1", balance + 5})
		return err
	}
	if add() != nil {
		return add()
	}
	return nil
}

func (a *app) attach(int) error {
	if err := a.Write(Value{"head", 1}); err != nil {
		return err
	}
	if err := a.Write(Value{"part1", 1}); a.isFixed {
		return err
	}
	return nil
}

// The states of a job. A claimed one has the second of its claim instead.
const pending, done = 1, 2

func (a *app) enqueue(int) error {
	_, err := a.WriteIf(0, Value{"head", pending})
	return err
}

func (a *app) work() error {
	const lease = 3
	now := int(time.Now().Unix())
	job, err := a.Read("head")
	hasExpired := a.isFixed && job > done && job+lease < now
	if job != pending && !hasExpired {
		return err
	}
	if ok, err := a.WriteIf(job, Value{"head", now}); !ok {
		return err
	}
	_, err = a.WriteIf(now, Value{"head", done}, Value{"part1", 1})
	return err
}
