package scenarios

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// String writes the workload as one line that ParseWorkload reads: JSON without the fields that
// have their default. Durations are in nanoseconds.
func (w Workload) String() string {
	text, err := json.Marshal(w)
	if err != nil {
		panic(err) // it is plain data
	}
	var fields any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&fields); err != nil {
		panic(err)
	}
	short, err := json.Marshal(withoutZeros(fields))
	if err != nil {
		panic(err)
	}
	return string(short)
}

// withoutZeros drops what is zero, false or empty from objects. Elements of lists stay.
func withoutZeros(value any) any {
	switch value := value.(type) {
	case map[string]any:
		kept := map[string]any{}
		for key, field := range value {
			if field = withoutZeros(field); !isZero(field) {
				kept[key] = field
			}
		}
		return kept
	case []any:
		for i := range value {
			value[i] = withoutZeros(value[i])
		}
	}
	return value
}

func isZero(value any) bool {
	switch value := value.(type) {
	case nil:
		return true
	case bool:
		return !value
	case string:
		return value == ""
	case json.Number:
		return value.String() == "0"
	case map[string]any:
		return len(value) == 0
	case []any:
		return len(value) == 0
	}
	return false
}

// ParseWorkload parses the result of Workload.String. An unknown field is an error.
func ParseWorkload(text string) (w Workload, err error) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&w); err != nil {
		return Workload{}, fmt.Errorf("scenarios: workload: %s", explain(err))
	}
	if _, err := decoder.Token(); err != io.EOF {
		return Workload{}, fmt.Errorf("scenarios: workload: nothing may follow the object")
	}
	// Saved runs name these sizes, which the engine does not have.
	for _, name := range []string{"expiry-queue", "expiry-batch", "repair-queue", "repair-batch", "key-page"} {
		delete(w.Sizes, name)
	}
	return w, cmp.Or(w.checkLimits(), w.checkCalls(), w.checkFleet())
}

// explain rewords a JSON error without Go's type names.
func explain(err error) string {
	if typeErr, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Sprintf(`%s cannot be this %s; write for example {"Replicas":3}, and durations in nanoseconds`,
			cmp.Or(typeErr.Field, "it"), typeErr.Value)
	}
	return strings.TrimPrefix(err.Error(), "json: ")
}

// checkLimits rejects implausibly large workloads.
func (w Workload) checkLimits() (err error) {
	limit := func(name string, value, maxValue int) {
		if err == nil && value > maxValue {
			err = fmt.Errorf("scenarios: workload: %s is %d; the limit is %d", name, value, maxValue)
		}
	}
	if !slices.Contains([]Codec{"", Milliseconds, CodecRollout, CodecInConsumers}, w.Codec) {
		return fmt.Errorf("scenarios: workload: Codec is %.100q; it must be %.100q, %.100q, %.100q or empty",
			w.Codec, Milliseconds, CodecRollout, CodecInConsumers)
	}
	limit("Replicas", w.Replicas, 1000)
	limit("Standby", w.Standby, 1000)
	limit("Publishers", w.Publishers, 1000)
	limit("Workers", w.Workers, 10_000)
	limit("Replicas × Workers", w.Replicas*w.Workers, 10_000)
	limit("the number of Topics", len(w.Topics), 1000)
	limit("the number of Calls", len(w.Calls), 1000)
	for _, topic := range w.Topics {
		limit("Events", topic.Events, 100_000)
		limit("OrderingKeys", topic.OrderingKeys, 100_000)
		limit("Together", topic.Together, 100_000)
		limit("Publish", topic.Do.Publish, 1000)
		for _, count := range []int{topic.Crowd.Failed, topic.Crowd.Flowing, topic.Crowd.Retried, topic.Crowd.Delayed} {
			limit("a count of Crowd", count, 100_000)
		}
	}
	limit("Events × Publishers over all topics", w.Size(), 100_000)
	return err
}
