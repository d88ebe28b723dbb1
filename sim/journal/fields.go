package journal

import (
	"strconv"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
)

// The fields of each type of data, in a fixed order. Empty ones are left out.

func (a *Advance) appendFields(line []byte) []byte {
	return appendNumber(appendSpan(line, "span", a.Span), "ready", int64(a.Ready))
}

func (t *Task) appendFields(line []byte) []byte    { return appendString(line, "name", t.Name) }
func (p *Problem) appendFields(line []byte) []byte { return appendString(line, "error", p.Error) }
func (s *Start) appendFields(line []byte) []byte {
	return appendSpan(appendNumber(line, "clock", s.Clock), "slack", s.Slack)
}
func (e *End) appendFields(line []byte) []byte   { return appendString(line, "reason", e.Reason) }
func (l *Life) appendFields(line []byte) []byte  { return appendNumber(line, "life", int64(l.Number)) }
func (p *Pause) appendFields(line []byte) []byte { return appendSpan(line, "span", p.Span) }

func (c *Command) appendFields(line []byte) []byte {
	line = appendString(line, "point", c.Point)
	line = appendString(line, "command", c.Name)
	return appendString(line, "collection", c.Collection)
}

func (r *Reply) appendFields(line []byte) []byte {
	line = appendString(line, "point", r.Point)
	line = appendNumber(line, "documents", r.Documents)
	return appendString(line, "error", r.Error)
}

func (s *Script) appendFields(line []byte) []byte {
	line = appendString(line, "point", s.Point)
	line = appendString(line, "script", s.Name)
	line = appendString(line, "key", s.Key)
	line = appendList(line, "arguments", s.Arguments)
	line = appendList(line, "reply", s.Reply)
	return appendString(line, "error", s.Error)
}

func (w *Write) appendFields(line []byte) []byte {
	line = appendString(line, "point", w.Point)
	line = appendString(line, "collection", w.Collection)
	line = appendString(line, "key", w.Key)
	return appendDocumentField(line, w.Document)
}

func (n *Notification) appendFields(line []byte) []byte { return appendString(line, "key", n.Key) }

func (o *Obstacle) appendFields(line []byte) []byte {
	return appendFault(appendString(line, "key", o.Key), &o.Fault)
}

func (e *Engine) appendFields(line []byte) []byte {
	line = appendString(line, "group", e.Group)
	line = appendString(line, "prefix", e.Prefix)
	line = appendSpan(line, "lockTimeout", e.LockTimeout)
	line = appendSpan(line, "pollInterval", e.PollInterval)
	line = appendSpan(line, "historyRetention", e.HistoryRetention)
	return appendSpan(line, "eventRetention", e.EventRetention)
}

func (s *Subscription) appendFields(line []byte) []byte {
	line = appendString(line, "group", s.Group)
	line = appendString(line, "topic", s.Topic)
	line = appendNumber(line, "concurrency", int64(s.Concurrency))
	line = appendNumber(line, "maxRetries", s.MaxRetries)
	return appendFlag(appendSpan(line, "retryDelay", s.RetryDelay), "latest", s.Latest)
}

func (p *Publication) appendFields(line []byte) []byte {
	line = appendString(line, "topic", p.Topic)
	line = appendString(line, "event", p.Event)
	line = appendFlag(line, "inTransaction", p.InTransaction)
	return appendString(line, "error", p.Error)
}

func (a *Attempt) appendFields(line []byte) []byte {
	line = appendString(line, "event", a.Event)
	line = appendString(line, "topic", a.Topic)
	line = appendString(line, "group", a.Group)
	line = appendString(line, "delivery", a.Delivery)
	line = appendNumber(line, "attempt", a.Number)
	if a.Claim != nil {
		line = appendString(line, "claim", a.Claim.Key)
		line = appendString(line, "token", a.Claim.Token)
		line = appendNumber(line, "fence", a.Claim.Fence)
	}
	return appendString(line, "error", a.Error)
}

func (e *Effect) appendFields(line []byte) []byte {
	line = appendString(line, "name", e.Name)
	line = appendString(line, "key", e.Key)
	line = appendString(line, "delivery", e.Delivery)
	line = appendNumber(line, "attempt", e.Number)
	return appendFlag(line, "row", e.Row)
}

func (g *Guard) appendFields(line []byte) []byte {
	return appendSpan(appendString(line, "store", g.Store), "lease", g.Lease)
}

func (f *Fault) appendFields(line []byte) []byte { return appendFault(line, &f.Fault) }

func (m *Member) appendFields(line []byte) []byte {
	return appendNumber(appendNumber(line, "member", int64(m.Number)), "undone", int64(m.Undone))
}

func (r *Remark) appendFields(line []byte) []byte { return appendString(line, "text", r.Text) }

func (q *Question) appendFields(line []byte) []byte {
	line = appendString(line, "point", q.Point)
	line = appendString(line, "key", q.Key)
	line = appendString(line, "delivery", q.Delivery)
	line = appendNumber(line, "attempt", q.Number)
	return appendString(line, "token", q.Token)
}

func (a *Answer) appendFields(line []byte) []byte {
	line = appendString(line, "point", a.Point)
	line = appendString(line, "result", string(a.Result))
	line = appendNumber(line, "documents", a.Documents)
	return appendDocumentField(line, a.Document)
}

func appendFault(line []byte, f *faults.Fault) []byte {
	line = append(line, `,"fault":{"kind":`...)
	line = appendQuoted(line, string(f.Kind))
	line = appendString(line, "process", f.Process)
	line = appendString(line, "point", f.Point)
	line = appendString(line, "position", string(f.Position))
	line = appendNumber(line, "occurrence", int64(f.Occurrence))
	line = appendNumber(line, "count", int64(f.Count))
	line = appendString(line, "peers", f.Peers)
	return append(appendSpan(line, "span", f.Span), '}')
}

func appendDocumentField(line []byte, document bson.D) []byte {
	if document == nil {
		return line
	}
	return appendValue(append(line, `,"document":`...), document)
}

func appendSpan(line []byte, key string, span time.Duration) []byte {
	return appendNumber(line, key, int64(span))
}

func appendFlag(line []byte, key string, set bool) []byte {
	if !set {
		return line
	}
	return strconv.AppendBool(appendKey(line, key), true)
}

func appendList(line []byte, key string, texts []string) []byte {
	if len(texts) == 0 {
		return line
	}
	line = append(appendKey(line, key), '[')
	for i, text := range texts {
		if i > 0 {
			line = append(line, ',')
		}
		line = appendQuoted(line, text)
	}
	return append(line, ']')
}
