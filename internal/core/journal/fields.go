package journal

import (
	"time"

	"github.com/fencepost-sim/fencepost/faults"
)

// The fields of each type of data, in a fixed order. Empty ones are left out.

func (a *Advance) AppendFields(line []byte) []byte {
	line = AppendNumber(AppendSpan(line, "span", a.Span), "ready", int64(a.Ready))
	return appendList(line, "stalled", a.Stalled)
}

func (t *Task) AppendFields(line []byte) []byte    { return AppendString(line, "name", t.Name) }
func (p *Problem) AppendFields(line []byte) []byte { return AppendString(line, "error", p.Error) }
func (s *Start) AppendFields(line []byte) []byte {
	return AppendSpan(AppendNumber(line, "clock", s.Clock), "slack", s.Slack)
}
func (e *End) AppendFields(line []byte) []byte {
	return AppendFlag(AppendString(line, "reason", e.Reason), "unhandled", e.Unhandled)
}
func (p *Pause) AppendFields(line []byte) []byte { return AppendSpan(line, "span", p.Span) }

func (c *Command) AppendFields(line []byte) []byte {
	line = AppendString(line, "point", c.Point)
	line = AppendString(line, "command", c.Name)
	return AppendString(line, "collection", c.Collection)
}

func (r *Reply) AppendFields(line []byte) []byte {
	line = AppendString(line, "point", r.Point)
	line = AppendNumber(line, "documents", r.Documents)
	return AppendString(line, "error", r.Error)
}

func (s *Script) AppendFields(line []byte) []byte {
	line = AppendString(line, "point", s.Point)
	line = AppendString(line, "script", s.Name)
	line = AppendString(line, "key", s.Key)
	line = appendList(line, "arguments", s.Arguments)
	line = appendList(line, "reply", s.Reply)
	return AppendString(line, "error", s.Error)
}

func (n *Notification) AppendFields(line []byte) []byte { return AppendString(line, "key", n.Key) }

func (o *Obstacle) AppendFields(line []byte) []byte {
	return appendFault(AppendString(line, "key", o.Key), &o.Fault)
}

func (f *Fault) AppendFields(line []byte) []byte { return appendFault(line, &f.Fault) }

func (m *Member) AppendFields(line []byte) []byte {
	return AppendNumber(AppendNumber(line, "member", int64(m.Number)), "undone", int64(m.Undone))
}

func (r *Remark) AppendFields(line []byte) []byte { return AppendString(line, "text", r.Text) }

func appendFault(line []byte, f *faults.Fault) []byte {
	line = append(line, `,"fault":{"kind":`...)
	line = AppendQuoted(line, string(f.Kind))
	line = AppendString(line, "process", f.Process)
	line = AppendString(line, "point", f.Point)
	line = AppendString(line, "position", string(f.Position))
	line = AppendNumber(line, "occurrence", int64(f.Occurrence))
	line = AppendNumber(line, "count", int64(f.Count))
	line = AppendString(line, "peers", f.Peers)
	return append(AppendSpan(line, "span", f.Span), '}')
}

func AppendSpan(line []byte, key string, span time.Duration) []byte {
	return AppendNumber(line, key, int64(span))
}

func appendList(line []byte, key string, texts []string) []byte {
	if len(texts) == 0 {
		return line
	}
	line = append(AppendKey(line, key), '[')
	for i, text := range texts {
		if i > 0 {
			line = append(line, ',')
		}
		line = AppendQuoted(line, text)
	}
	return append(line, ']')
}

func (l *Life) AppendFields(line []byte) []byte {
	line = AppendNumber(line, "life", int64(l.Number))
	if l.InShutdown {
		line = append(AppendKey(line, "inShutdown"), "true"...)
	}
	return line
}
