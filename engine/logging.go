package engine

import (
	"log/slog"
	"time"

	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// log writes a line for operators. It gives way, since a log may be slow.
func (c *core) log(level slog.Level, message string, attributes ...slog.Attr) {
	logger := c.options.Logger
	if !logger.Enabled(c.context, level) {
		return
	}
	attributes = append([]slog.Attr{slog.String("group", c.options.ConsumerGroup)}, attributes...)
	c.host.GiveWay(func() { logger.LogAttrs(c.context, level, message, attributes...) })
}

// logFailure writes a line for a failed attempt, and says what follows: the next attempt, or
// nothing. Whoever decides that writes it, so there is one line for each attempt.
func (c *core) logFailure(attempt attemptDocument, next time.Duration, final bool) {
	attributes := []slog.Attr{
		slog.String("topic", attempt.topic), slog.String("event", attempt.eventID), slog.Int64("attempt", attempt.number),
		slog.String("code", attempt.errorCode), slog.String("error", document.Text(attempt.failure, "message")),
	}
	if final {
		c.log(slog.LevelError, "fencepost: delivery failed permanently", attributes...)
		return
	}
	c.log(slog.LevelWarn, "fencepost: attempt failed", append(attributes, slog.Duration("next", next))...)
}
