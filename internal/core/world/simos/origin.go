package simos

// The code behind a send, for timelines.

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// Origin names the user's line and the library call behind what the caller sends. Many clients send
// on a goroutine of their own: the origin is then the call in which the user's code has begun to
// wait last, or else the library's goroutine. Origin is costly.
func (p *Process) Origin(packet Packet) string {
	defer SuspendCount()()
	if strings.HasPrefix(packet.Point, PointDial) {
		return ""
	}
	stack := callers()
	if line, call := ownCall(stack); line != "" {
		return strings.TrimSuffix(line+" "+call, " ")
	}
	// Bytes of an unknown protocol, or under TLS, say nothing, so any hint helps. Beside readable
	// text, a library's goroutine or the line that has started a server would only be noise.
	readable := packet.Meaning != "" || !strings.HasSuffix(packet.Text, " bytes")
	if readable && packet.fromServer {
		return ""
	}
	sender := outermostLibraryCall(stack)
	if line, call := ownCall(p.waitingFor(stack)); line != "" {
		return "while " + line + " waits in " + call
	}
	if readable {
		return ""
	}
	return "in the background: " + sender
}

// waitingFor takes the stack of a library's own goroutine. It returns that of the user's goroutine
// which has last begun to wait in the same library, or nil.
func (p *Process) waitingFor(stack []uintptr) []uintptr {
	if line, _ := ownCall(stack); line != "" {
		return nil
	}
	library := libraryOf(outermostLibraryCall(stack))
	blocked := hooks.Runtime.Blocked(&p.state, true)
	slices.SortStableFunc(blocked, func(a, b hooks.SimGoroutine) int { return cmp.Compare(b.Since, a.Since) })
	for _, g := range blocked {
		if line, call := ownCall(g.Stack); line != "" && libraryOf(call) == library {
			return g.Stack
		}
	}
	return nil
}

func libraryOf(call string) string {
	name, _, _ := strings.Cut(call, ".")
	return name
}

// ownCall returns the innermost line of the user's module, and the function that it calls.
func ownCall(stack []uintptr) (line, call string) {
	for _, frame := range framesOf(stack) {
		if ofUser(frame) && !ofLibrary(frame.Function) {
			return lineOf(frame), call
		}
		if !strings.HasPrefix(frame.Function, module) {
			call = shortName(frame.Function)
		}
	}
	return "", ""
}

// outermostLibraryCall returns the function that a goroutine was started for.
func outermostLibraryCall(stack []uintptr) (call string) {
	for _, frame := range framesOf(stack) {
		if !hasPrefix(frame.Function, []string{module, "runtime.", "sync."}) {
			call = shortName(frame.Function)
		}
	}
	return call
}

var receiverMarks = strings.NewReplacer("(*", "", ")", "", "%2e", ".")

// shortName turns "example.com/kgo.(*Client).Commit" into "kgo.Client.Commit".
func shortName(function string) string { return receiverMarks.Replace(path.Base(function)) }
