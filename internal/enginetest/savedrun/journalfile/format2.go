package journalfile

import (
	"fmt"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// addFormat2 migrates an event of format 2, where all kinds shared the fields name, key and number.
func (d *Decoder) addFormat2(kind journal.Kind, f *fields) (err error) {
	// Copy each shared field to all of its meanings; the kind picks its own.
	f.Reason, f.Command, f.Prefix, f.Topic = f.Name, f.Name, f.Name, f.Name
	f.Script, f.Store, f.Token, f.Result = f.Name, f.Name, f.Name, f.Name
	f.Clock, f.Documents, f.Attempt = f.Number, f.Number, f.Number
	n := int(f.Number)
	f.Ready, f.Life, f.Concurrency, f.Member = n, n, n, n
	f.Event, f.Lease, f.LockTimeout = f.Key, f.Span, f.Span

	switch doc := f.Document.value; kind {
	case journal.Applied:
		if doc != nil { // a Redis script, which is now an event of its own
			f.Arguments, f.Reply = texts(doc, "arguments"), texts(doc, "reply")
			d.append(journal.ScriptRan, f)
		}
	case journal.Wrote:
		if strings.HasSuffix(f.Collection, ".subscriptions") {
			if d.policies == nil {
				d.policies = map[[2]string]bson.D{}
			}
			d.policies[[2]string{field[string](doc, "consumerGroup"), field[string](doc, "topic")}] = doc
		}
	case journal.Subscribed:
		policy := d.policies[[2]string{f.Group, f.Topic}]
		f.MaxRetries = field[int64](policy, "maxRetries")
		f.RetryDelay = time.Duration(field[int64](policy, "retryDelayMs")) * time.Millisecond
		f.Latest = field[string](policy, "offsetReset") == "latest"
	case journal.EngineOpened:
		f.PollInterval = time.Duration(f.Number) * time.Millisecond
		f.EventRetention = 7 * 24 * time.Hour // not recorded, and no workload could change it
		if f.Key != "keep forever" {
			f.HistoryRetention, err = time.ParseDuration(f.Key)
		}
	case journal.ExecutionStarted, journal.ExecutionEnded, journal.ExecutionCancelled:
		f.Claim, f.Token = field[string](doc, "key"), field[string](doc, "token")
		f.Fence = field[int64](doc, "fence")
	case journal.EffectPerformed, journal.EffectForgotten:
		f.Row = f.Point != "" || kind == journal.EffectForgotten
	case journal.Withheld:
		f.Fault = faults.Fault{Kind: faults.Kind(f.Name), Process: f.Process, Span: f.Span}
	case journal.FaultStruck:
		f.Fault, err = faults.ParseFault(strings.Fields(f.Name))
	case journal.WritesRolledBack:
		f.Undone, err = faultspec.Number(f.Name)
	}
	d.append(kind, f)
	return err
}

func field[T any](doc bson.D, key string) (value T) {
	for _, element := range doc {
		if element.Key == key {
			value, _ = element.Value.(T)
		}
	}
	return value
}

func texts(doc bson.D, key string) (list []string) {
	for _, value := range field[bson.A](doc, key) {
		list = append(list, fmt.Sprint(value))
	}
	return list
}
