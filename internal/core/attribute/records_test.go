package attribute

import (
	"slices"
	"strings"
	"testing"
)

type recorder struct {
	testing.TB
	values []string
}

func (r *recorder) Attr(_, value string) { r.values = append(r.values, value) }

func TestLongValuesArriveWholeOrNotAtAll(t *testing.T) {
	t.Setenv(Variable, "yes")
	sent := []string{strings.Repeat("größe \n", 500), "short", strings.Repeat("cut", 500)}
	r := &recorder{TB: t}
	for _, value := range sent {
		Send(r, Record, value)
	}
	if got := Receive[string](r.values[:len(r.values)-1]); !slices.Equal(got, sent[:2]) {
		t.Errorf("got %q", got)
	}
}

func TestOnlyTheGateGetsRecords(t *testing.T) {
	t.Setenv(Variable, "")
	r := &recorder{TB: t}
	Send(r, Record, "value")
	if r.values != nil {
		t.Errorf("got %q", r.values)
	}
}
