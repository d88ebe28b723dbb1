package engine_test

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/sim"
)

// countElements counts the elements of all slices and maps reachable from an engine value. seen
// holds the pointers already followed.
func countElements(v reflect.Value, seen map[uintptr]bool) (n int) {
	switch v.Kind() {
	case reflect.Pointer:
		path := v.Type().Elem().PkgPath()
		inEngine := strings.HasSuffix(path, "fencepost/engine") || strings.Contains(path, "fencepost/engine/internal/")
		if v.IsNil() || !inEngine || seen[v.Pointer()] {
			return 0
		}
		seen[v.Pointer()] = true
		return countElements(v.Elem(), seen)
	case reflect.Struct:
		for i := range v.NumField() {
			n += countElements(v.Field(i), seen)
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			n += 1 + countElements(v.Index(i), seen)
		}
	case reflect.Map:
		for _, value := range v.Seq2() {
			n += 1 + countElements(value, seen)
		}
	}
	return n
}

// The load is steady for an hour, with failures and one large batch. The engine's size at the end
// is compared with its size after ten minutes.
func TestEngineMemoryDoesNotGrow(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: 2 * time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	var early, late int
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", HistoryRetention: time.Minute, ReconcileBatch: 2})
		for _, unordered := range []bool{false, true} {
			topic := engine.NewTopic[int](map[bool]string{false: "ordered", true: "unordered"}[unordered])
			if err == nil {
				_, err = topic.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: unordered, RetryDelay: time.Second},
					func(_ context.Context, event engine.Event[int]) error {
						if event.Attempt == 1 {
							return errors.New("not yet")
						}
						return nil
					})
			}
			p.Go("publisher", func() {
				for n := 0; n < 60*6 && err == nil; n++ {
					if _, publishErr := topic.Publish(ctx, eng, n); publishErr != nil {
						t.Error(publishErr)
					}
					err = p.Sleep(ctx, 10*time.Second)
				}
			})
		}
		if err = errors.Join(err, p.Sleep(ctx, 10*time.Minute)); err != nil {
			return err
		}
		early = countElements(reflect.ValueOf(eng), map[uintptr]bool{})
		if _, err := engine.NewTopic[int]("ordered").PublishAll(ctx, eng, make([]engine.Message[int], 500)); err != nil {
			return err
		}
		err = p.Sleep(ctx, 50*time.Minute)
		late = countElements(reflect.ValueOf(eng), map[uintptr]bool{})
		return err
	})
	w.Run()
	if early == 0 || late == 0 || late > early+10 {
		t.Errorf("the engine holds %d elements after 10 minutes, and %d after an hour", early, late)
	}
}
