package timeline

// What a short timeline can do without.

import (
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

// IsHandshake reports whether the calls at an injection point only look after their connection.
func IsHandshake(point string) bool {
	op := operation.At(point)
	switch op.Backend {
	case faultspec.Network:
		return op.Verb == "dial"
	case faultspec.Mongo:
		return op.Verb == "ping"
	}
	return slices.Contains(op.Backend.Store().Handshakes, op.Verb)
}

// Command returns the text of a command, without its result.
func Command(c *journal.Command) string {
	text := strings.TrimSpace(c.Collection + " " + decoded(c.Name))
	switch backend := faultspec.BackendOf(c.Point); {
	case backend == faultspec.HTTP:
		return withHost(withoutControls(withoutSecrets(text)), c.Point)
	case faultspec.Relayed(c.Point):
		return abbreviate(withoutSecrets(c.Name))
	}
	return withoutSecrets(text)
}

// Brief is Excerpt without the handshakes that succeed, and without an uneventful start-up. That
// ends at the first report of a process, such as that it sends a request.
func Brief(j *journal.Journal, texts []string, evidence []int, limit int) []Line {
	texts = slices.Clone(texts)
	for i := range j.Events {
		if reply, ok := j.Events[i].Data.(*journal.Reply); ok && reply.Error == "" && IsHandshake(reply.Point) && !strings.HasPrefix(texts[i], foldMark) {
			texts[i] = ""
		}
	}
	begins := endOfStartUp(j, texts)
	if begins <= 0 || slices.ContainsFunc(evidence, func(event int) bool { return 0 < event && event < begins-1 }) {
		return Excerpt(j, texts, evidence, limit)
	}
	folded := len(slices.DeleteFunc(slices.Clone(texts[:begins]), func(text string) bool { return text == "" }))
	clear(texts[:begins])
	rest := *j
	rest.Output = slices.DeleteFunc(slices.Clone(j.Output), func(o journal.Output) bool { return o.Before <= begins })
	lines := Excerpt(&rest, texts, evidence, limit)
	if len(lines) > 0 {
		lines[0].Omitted += folded + len(j.Output) - len(rest.Output)
	}
	return lines
}

// endOfStartUp returns an index of the journal, or 0 if something has gone wrong before it.
func endOfStartUp(j *journal.Journal, texts []string) int {
	for i := range j.Events {
		switch event := &j.Events[i]; {
		case isFault(event), event.Kind == journal.ProcessDied, event.Kind == journal.ErrorReported:
			return 0
		case event.Kind == journal.Remarked && strings.HasPrefix(texts[i], "▶"):
			return i
		}
	}
	return 0
}
