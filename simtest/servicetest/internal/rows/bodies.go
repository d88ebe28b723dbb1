package rows

// The scenes in which the body of a request ends early.

import (
	"net/http"
	"regexp"

	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

var (
	// framed matches the types of gRPC and Connect, whose servers check the length of a message.
	framed = regexp.MustCompile(`^application/(grpc|connect|proto)`)
	// parsed matches those that seldom reach a store unless they are complete. A sequence of JSON
	// values, such as application/x-ndjson, is valid after each of them.
	parsed = regexp.MustCompile(`[/+](json|x-protobuf|x-www-form-urlencoded) *(;|$)`)
)

// CutShort returns the scene of a step, or reports false if that has no such body.
func (w Workload) CutShort(s outline.Step) (_ Entry, ok bool) {
	step := s.Place.Step
	contentType := http.Header(s.Request.Header).Get("Content-Type")
	actions := append(inSequence(step), scene.Action{Step: step, GivesUp: true, IsCut: true, TriesOnce: true}, scene.Action{Kind: scene.End})
	e := entry(nameOf(step, "cut-short"), clientHangsUp, w.Paced(actions))
	e.References = scene.References{AnyOf: scene.ID(e.Listed.Name), IsCut: true}
	e.Listed.Routes = []string{s.Route}
	e.Listed.Note = "The connection broke in the middle of the body. This is the state before any retry."
	e.Listed.IsDeferred = true
	e.Listed.IsLikely = !parsed.MatchString(contentType)
	return e, len(s.Request.Body) > 1 && !framed.MatchString(contentType)
}

// CutAndRetried returns the scene in which the client then sends the whole body. repeated is that
// of scene.RetriedUpload.
func (w Workload) CutAndRetried(step int, repeated []string) Entry {
	actions := inSequence(w.steps())
	actions[step].GivesUp = true
	actions[step].IsCut = true
	e := entry(nameOf(step, "cut-and-retried"), clientHangsUp, w.Paced(actions))
	e.References = scene.References{AnyOf: InAnyOrder, Retried: &scene.RetriedUpload{Step: step, Repeated: repeated}}
	e.Listed.Routes = []string{w.Outline.Steps[step].Route}
	e.Listed.Note = "The connection broke in the middle of the body. The client then sent all of it, and was told of a success."
	e.Listed.IsLikely = true
	return e
}
