package process

import (
	"context"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/store"
)

type declined struct{ why string }

func (d declined) Error() string { return "declined: " + d.why }

type broken struct{ why string }

func (b *broken) Error() string { return b.why }

type panicking struct{}

func (panicking) Error() string { panic("no message") }

func TestDescribeSurvivesAnyValue(t *testing.T) {
	for want, value := range map[string]any{
		"declined: no money": declined{"no money"}, "no": &broken{"no"}, "nil *process.broken": (*broken)(nil), "7": 7,
		"(unreadable value)": panicking{},
	} {
		if got := Describe(value); got != want {
			t.Errorf("%#v: got %q, want %q", value, got, want)
		}
	}
}

type inlineHost struct{ host.Host }

func (inlineHost) GiveWay(run func()) { run() }

type emptyStore struct{ store.Store }

func (emptyStore) Run(context.Context, store.Command) (store.Reply, error) { return store.Reply{}, nil }

// A call can sit unused in the pool for an hour, so it must not retain memory.
func TestPooledCallRetainsNothing(t *testing.T) {
	p := &Process{Config: Config{Host: inlineHost{}, Store: emptyStore{}}, Indexes: noKeeper{}}
	if _, err := p.Run(t.Context(), store.Command{Documents: make([]bson.D, 1)}); err != nil {
		t.Error(err)
	}
	if len(p.spare) != 1 || p.spare[0].ctx != nil || p.spare[0].command.Documents != nil {
		t.Errorf("the pool holds %+v", p.spare)
	}
}
