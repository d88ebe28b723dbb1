package process

import (
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// ErrReported makes a loop back off after an error that another task reports.
var ErrReported = errors.New("fencepost: batch failed")

// Report passes a background error to OnError, which may panic or call the engine.
func (p *Process) Report(err error) {
	if err == nil || err == ErrReported {
		return
	}
	p.lastError, p.lastErrorAt = err, p.Now()
	p.Host.GiveWay(func() {
		defer func() { host.Rethrow(recover()) }()
		p.OnError(err)
	})
}

// RecentError returns the last background error if it was reported within the given time, or nil.
func (p *Process) RecentError(within time.Duration) error {
	if p.Now()-p.lastErrorAt > within {
		return nil
	}
	return p.lastError
}

// Supervise runs one iteration of a loop and reports its error. A panic becomes an error, so no
// task dies silently.
func (p *Process) Supervise(iteration func() error) (err error) {
	defer func() { p.Report(err) }()
	defer func() {
		if value := recover(); value != nil {
			host.Rethrow(value)
			err = fmt.Errorf("fencepost: %s: %s", protocol.Panicked, Describe(value))
		}
	}()
	return iteration()
}

// MinPause is the shortest wait between iterations of a loop that could otherwise spin.
const MinPause = 10 * time.Millisecond

// BackOff waits exponentially longer with each consecutive failure, up to the poll interval.
func (p *Process) BackOff(failures int) {
	first := max(MinPause, p.PollInterval/64)
	_ = p.Host.Sleep(p.UntilClosing, min(p.PollInterval, first<<min(failures-1, 6)))
}

// Log writes a line for operators. It yields the turn, since a logger may be slow.
func (p *Process) Log(level slog.Level, message string, attributes ...slog.Attr) {
	if !p.Logger.Enabled(p.Context, level) {
		return
	}
	attributes = append([]slog.Attr{slog.String("group", p.Group)}, attributes...)
	p.Host.GiveWay(func() { p.Logger.LogAttrs(p.Context, level, message, attributes...) })
}

// Describe formats a user's error or panic value, whose methods may panic.
func Describe(value any) (text string) {
	defer func() {
		if recovered := recover(); recovered != nil {
			host.Rethrow(recovered)
			text = "(unreadable value)"
		}
	}()
	err, isError := value.(error)
	if !isError {
		return fmt.Sprint(value)
	}
	if v := reflect.ValueOf(err); v.Kind() == reflect.Pointer && v.IsNil() {
		return fmt.Sprintf("nil %T", err)
	}
	return err.Error()
}
