// Package journalfile decodes the journal of a saved run, in every released format.
package journalfile

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"regexp"
	"sync"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// Decoder builds a journal from its lines.
type Decoder struct {
	Format  int // of the file; only 2 has another encoding
	Journal journal.Journal

	processes map[string]int
	policies  map[[2]string]bson.D // format 2: stored subscriptions, by group and topic
}

// fields is the union of what a line may hold.
type fields struct {
	Step, Task, Ready, Life, Concurrency, Member, Undone, Engine int
	Clock, Documents, MaxRetries, Attempt, Fence                 int64

	Time, Span, Slack, Lease, RetryDelay, LegacyWindow          time.Duration
	LockTimeout, PollInterval, HistoryRetention, EventRetention time.Duration
	KeepsUnfinished, FirstGetsAll                               bool

	Kind, Process, Name, Error, Reason, Point, Command, Collection, Script, Key string
	Group, Prefix, Topic, Event, Delivery, Claim, Token, Store, Text, Result    string

	Latest, InTransaction, InShutdown, Row, Abandoned bool
	Unknown, Unhandled                                bool
	Arguments, Reply, Topics, Stalled                 []string
	Tasks                                             []int
	Fault                                             faults.Fault
	Document                                          storedDocument
	Number                                            int64 // format 2 only
}

var kinds = sync.OnceValue(func() map[string]journal.Kind {
	byName := map[string]journal.Kind{}
	for kind := journal.Kind(1); kind.String() != journal.Kind(0).String(); kind++ {
		byName[kind.String()] = kind
	}
	return byName
})

// Add decodes the next line.
func (d *Decoder) Add(line string) error {
	var f fields
	if json.Unmarshal([]byte(line), &f) != nil {
		return fmt.Errorf("%.60q is not a journal event", line)
	}
	kind, known := kinds()[f.Kind]
	if !known {
		return fmt.Errorf("unknown event kind %.60q; upgrade simrun", f.Kind)
	}
	if d.Format == 2 {
		return d.addFormat2(kind, &f)
	}
	d.append(kind, &f)
	return nil
}

func (d *Decoder) append(kind journal.Kind, f *fields) {
	if d.processes == nil {
		d.processes = map[string]int{"": 0}
	}
	if _, known := d.processes[f.Process]; !known {
		d.Journal.Processes = append(d.Journal.Processes, f.Process)
		d.processes[f.Process] = len(d.Journal.Processes)
	}
	d.Journal.Append(journal.Event{
		Step: f.Step, Time: f.Time, Kind: kind, Process: d.processes[f.Process], Task: f.Task,
		Data: f.data(kind),
	})
}

func (f *fields) data(kind journal.Kind) journal.Data {
	switch kind {
	case journal.Advanced:
		return &journal.Advance{Span: f.Span, Ready: f.Ready, Stalled: f.Stalled}
	case journal.TaskStarted:
		return &journal.Task{Name: f.Name}
	case journal.TaskEnded, journal.ProcessClosed, journal.ErrorReported:
		return &journal.Problem{Error: f.Error}
	case journal.ProcessStarted:
		return &journal.Life{Number: f.Life, InShutdown: f.InShutdown}
	case journal.ProcessDied, journal.RunEnded:
		return &journal.End{Reason: f.Reason, Unhandled: f.Unhandled}
	case journal.ProcessFrozen:
		return &journal.Pause{Span: f.Span}
	case journal.ProcessClosing:
		if f.Span != 0 {
			return &journal.Pause{Span: f.Span}
		}
	case journal.Issued:
		return &journal.Command{Point: f.Point, Name: f.Command, Collection: f.Collection}
	case journal.Applied, journal.Answered, journal.StreamOpened, journal.StreamFailed:
		return &journal.Reply{Point: f.Point, Documents: f.Documents, Error: f.Error}
	case journal.ScriptRan:
		return &journal.Script{
			Point: f.Point, Name: f.Script, Key: f.Key,
			Arguments: f.Arguments, Reply: f.Reply, Error: f.Error,
		}
	case journal.Wrote, journal.Deleted, journal.Expired:
		return &journal.Write{
			Point: f.Point, Collection: f.Collection, Key: f.Key,
			Document: f.Document.value,
		}
	case journal.Notified:
		return &journal.Notification{Key: f.Key}
	case journal.Withheld:
		return &journal.Obstacle{Key: f.Key, Fault: f.Fault}
	case journal.EngineOpened:
		return &journal.Engine{
			Group: f.Group, Prefix: f.Prefix,
			LockTimeout: f.LockTimeout, PollInterval: f.PollInterval,
			HistoryRetention: f.HistoryRetention, EventRetention: f.EventRetention, LegacyWindow: f.LegacyWindow,
			KeepsUnfinished: f.KeepsUnfinished,
		}
	case journal.EngineClosing, journal.EngineClosed:
		return &journal.Closing{
			Engine: f.Engine, Group: f.Group, Topics: f.Topics, Tasks: f.Tasks,
			Error: f.Error, Abandoned: f.Abandoned,
		}
	case journal.Subscribed, journal.Unsubscribed:
		return &journal.Subscription{
			Group: f.Group, Topic: f.Topic, Concurrency: f.Concurrency,
			MaxRetries: f.MaxRetries, RetryDelay: f.RetryDelay, Latest: f.Latest, FirstGetsAll: f.FirstGetsAll,
		}
	case journal.Published:
		return &journal.Publication{
			Topic: f.Topic, Event: f.Event, InTransaction: f.InTransaction,
			Error: f.Error, Unknown: f.Unknown,
		}
	case journal.HandlerStarted, journal.HandlerEnded, journal.HandlerCancelled:
		return f.attempt(nil)
	case journal.ExecutionStarted, journal.ExecutionEnded, journal.ExecutionCancelled:
		return f.attempt(&journal.Claim{Key: f.Claim, Token: f.Token, Fence: f.Fence})
	case journal.EffectPerformed, journal.EffectForgotten:
		return &journal.Effect{
			Name: f.Name, Key: f.Key, Delivery: f.Delivery,
			Number: f.Attempt, Row: f.Row,
		}
	case journal.GuardOpened:
		return &journal.Guard{Store: f.Store, Lease: f.Lease}
	case journal.FaultStruck:
		return &journal.Fault{Fault: f.Fault}
	case journal.RunStarted:
		return &journal.Start{Clock: f.Clock, Slack: f.Slack}
	case journal.PrimaryElected, journal.WritesRolledBack:
		return &journal.Member{Number: f.Member, Undone: f.Undone}
	case journal.Called:
		return &journal.Question{
			Point: f.Point, Key: f.Key, Delivery: f.Delivery,
			Number: f.Attempt, Token: f.Token,
		}
	case journal.Returned:
		return &journal.Answer{
			Point: f.Point, Result: journal.Result(f.Result), Documents: f.Documents,
			Document: f.Document.value,
		}
	case journal.Remarked:
		return &journal.Remark{Text: f.Text}
	}
	return nil
}

func (f *fields) attempt(claim *journal.Claim) *journal.Attempt {
	return &journal.Attempt{
		Event: f.Event, Topic: f.Topic, Group: f.Group, Delivery: f.Delivery, Number: f.Attempt,
		Claim: claim, Error: f.Error,
	}
}

// storedDocument is Extended JSON, except that journals write binary data in hexadecimal.
type storedDocument struct{ value bson.D }

var hexBinary = regexp.MustCompile(`\{"\$binary":\{"hex":"((?:[0-9a-f]{2})*)"`)

func (d *storedDocument) UnmarshalJSON(text []byte) error {
	text = hexBinary.ReplaceAllFunc(text, func(match []byte) []byte {
		data, _ := hex.AppendDecode(nil, hexBinary.FindSubmatch(match)[1])
		return fmt.Appendf(nil, `{"$binary":{"base64":%q`, base64.StdEncoding.EncodeToString(data))
	})
	d.value = bson.D{}
	return bson.UnmarshalExtJSON(text, false, &d.value)
}
