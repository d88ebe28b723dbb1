package journal

// The fields of each payload, in a fixed order. Empty ones are left out.

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	corejournal "github.com/fencepost-sim/fencepost/internal/core/journal"
)

// AppendFields implements Data.
func (w *Write) AppendFields(line []byte) []byte {
	line = corejournal.AppendString(line, "point", w.Point)
	line = corejournal.AppendString(line, "collection", w.Collection)
	line = corejournal.AppendString(line, "key", w.Key)
	return appendDocumentField(line, w.Document)
}

// AppendFields implements Data.
func (e *Engine) AppendFields(line []byte) []byte {
	line = corejournal.AppendString(line, "group", e.Group)
	line = corejournal.AppendString(line, "prefix", e.Prefix)
	line = corejournal.AppendSpan(line, "lockTimeout", e.LockTimeout)
	line = corejournal.AppendSpan(line, "pollInterval", e.PollInterval)
	line = corejournal.AppendSpan(line, "historyRetention", e.HistoryRetention)
	line = corejournal.AppendSpan(line, "eventRetention", e.EventRetention)
	line = corejournal.AppendSpan(line, "legacyWindow", e.LegacyWindow)
	return corejournal.AppendFlag(line, "keepsUnfinished", e.KeepsUnfinished)
}

// AppendFields implements Data.
func (c *Closing) AppendFields(line []byte) []byte {
	line = corejournal.AppendNumber(line, "engine", int64(c.Engine))
	line = corejournal.AppendString(line, "group", c.Group)
	line = appendArray(line, "topics", c.Topics, corejournal.AppendQuoted)
	line = appendArray(line, "tasks", c.Tasks, func(line []byte, task int) []byte {
		return strconv.AppendInt(line, int64(task), 10)
	})
	line = corejournal.AppendString(line, "error", c.Error)
	return corejournal.AppendFlag(line, "abandoned", c.Abandoned)
}

func appendArray[T any](line []byte, key string, values []T, appendValue func([]byte, T) []byte) []byte {
	if len(values) == 0 {
		return line
	}
	line = append(corejournal.AppendKey(line, key), '[')
	for i, value := range values {
		if i > 0 {
			line = append(line, ',')
		}
		line = appendValue(line, value)
	}
	return append(line, ']')
}

// AppendFields implements Data.
func (s *Subscription) AppendFields(line []byte) []byte {
	line = corejournal.AppendString(line, "group", s.Group)
	line = corejournal.AppendString(line, "topic", s.Topic)
	line = corejournal.AppendNumber(line, "concurrency", int64(s.Concurrency))
	line = corejournal.AppendNumber(line, "maxRetries", s.MaxRetries)
	line = corejournal.AppendFlag(corejournal.AppendSpan(line, "retryDelay", s.RetryDelay), "latest", s.Latest)
	return corejournal.AppendFlag(line, "firstGetsAll", s.FirstGetsAll)
}

// AppendFields implements Data.
func (p *Publication) AppendFields(line []byte) []byte {
	line = corejournal.AppendString(line, "topic", p.Topic)
	line = corejournal.AppendString(line, "event", p.Event)
	line = corejournal.AppendFlag(line, "inTransaction", p.InTransaction)
	line = corejournal.AppendString(line, "error", p.Error)
	return corejournal.AppendFlag(line, "unknown", p.Unknown)
}

// AppendFields implements Data.
func (a *Attempt) AppendFields(line []byte) []byte {
	line = corejournal.AppendString(line, "event", a.Event)
	line = corejournal.AppendString(line, "topic", a.Topic)
	line = corejournal.AppendString(line, "group", a.Group)
	line = corejournal.AppendString(line, "delivery", a.Delivery)
	line = corejournal.AppendNumber(line, "attempt", a.Number)
	if a.Claim != nil {
		line = corejournal.AppendString(line, "claim", a.Claim.Key)
		line = corejournal.AppendString(line, "token", a.Claim.Token)
		line = corejournal.AppendNumber(line, "fence", a.Claim.Fence)
	}
	return corejournal.AppendString(line, "error", a.Error)
}

// AppendFields implements Data.
func (e *Effect) AppendFields(line []byte) []byte {
	line = corejournal.AppendString(line, "name", e.Name)
	line = corejournal.AppendString(line, "key", e.Key)
	line = corejournal.AppendString(line, "delivery", e.Delivery)
	line = corejournal.AppendNumber(line, "attempt", e.Number)
	return corejournal.AppendFlag(line, "row", e.Row)
}

// AppendFields implements Data.
func (g *Guard) AppendFields(line []byte) []byte {
	return corejournal.AppendSpan(corejournal.AppendString(line, "store", g.Store), "lease", g.Lease)
}

// AppendFields implements Data.
func (q *Question) AppendFields(line []byte) []byte {
	line = corejournal.AppendString(line, "point", q.Point)
	line = corejournal.AppendString(line, "key", q.Key)
	line = corejournal.AppendString(line, "delivery", q.Delivery)
	line = corejournal.AppendNumber(line, "attempt", q.Number)
	return corejournal.AppendString(line, "token", q.Token)
}

// AppendFields implements Data.
func (a *Answer) AppendFields(line []byte) []byte {
	line = corejournal.AppendString(line, "point", a.Point)
	line = corejournal.AppendString(line, "result", string(a.Result))
	line = corejournal.AppendNumber(line, "documents", a.Documents)
	return appendDocumentField(line, a.Document)
}

func appendDocumentField(line []byte, document bson.D) []byte {
	if document == nil {
		return line
	}
	return appendValue(append(line, `,"document":`...), document)
}

// appendValue writes a BSON value in a format like canonical Extended JSON, which preserves types.
func appendValue(line []byte, value any) []byte {
	switch v := value.(type) {
	case nil:
		return append(line, "null"...)
	case bool:
		return strconv.AppendBool(line, v)
	case string:
		return corejournal.AppendQuoted(line, v)
	case int32:
		return strconv.AppendInt(line, int64(v), 10)
	case int64:
		line = append(line, `{"$numberLong":"`...)
		return append(strconv.AppendInt(line, v, 10), `"}`...)
	case float64:
		line = append(line, `{"$numberDouble":"`...)
		return append(strconv.AppendFloat(line, v, 'g', -1, 64), `"}`...)
	case bson.DateTime:
		line = append(line, `{"$date":"`...)
		return append(v.Time().UTC().AppendFormat(line, time.RFC3339Nano), `"}`...)
	case bson.Timestamp:
		return fmt.Appendf(line, `{"$timestamp":{"t":%d,"i":%d}}`, v.T, v.I)
	case bson.ObjectID:
		return fmt.Appendf(line, `{"$oid":"%s"}`, v.Hex())
	case bson.Binary:
		return fmt.Appendf(line, `{"$binary":{"hex":"%s","subType":"%02x"}}`, hex.EncodeToString(v.Data), v.Subtype)
	case bson.D:
		return appendDocument(line, v)
	case bson.A:
		line = append(line, '[')
		for i, element := range v {
			if i > 0 {
				line = append(line, ',')
			}
			line = appendValue(line, element)
		}
		return append(line, ']')
	default:
		return corejournal.AppendQuoted(line, fmt.Sprintf("%T(%v)", v, v))
	}
}

func appendDocument(line []byte, document bson.D) []byte {
	line = append(line, '{')
	for i, field := range document {
		if i > 0 {
			line = append(line, ',')
		}
		line = corejournal.AppendQuoted(line, field.Key)
		line = append(line, ':')
		line = appendValue(line, field.Value)
	}
	return append(line, '}')
}
