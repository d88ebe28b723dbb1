// Package journal is the record of a simulated run, as the engine's invariants and the reports read
// it. It is the harness's own; users want [simtest].
//
// There are two packages of this name. internal/core/journal defines the record and its rules, and
// knows no database. This one has public aliases of those types, and adds the documents of MongoDB
// and the engine.
//
// A run is a pure function of its scenario, plan and seed, so its journal is too: byte for byte, on
// any machine. Its [Journal.Hash] is the run's identity.
package journal

import (
	"io"
	"slices"
	"time"

	corejournal "github.com/fencepost-sim/fencepost/internal/core/journal"
)

// NotAsPublished prefixes the error of a handler that received something other than what was
// published, or of a process that read something other than what is stored.
const NotAsPublished = "not what was published"

// TooMany prefixes the error of a handler that exceeds its concurrency limit.
const TooMany = "too many at once"

// Journal is the record of one run: that of the core, with the documents of MongoDB.
type Journal corejournal.Journal

// The events, and the payloads that any run can have.
type (
	Kind         = corejournal.Kind
	Event        = corejournal.Event
	Data         = corejournal.Data
	Citation     = corejournal.Citation
	Statement    = corejournal.Statement
	Output       = corejournal.Output
	Difference   = corejournal.Difference
	Advance      = corejournal.Advance
	Task         = corejournal.Task
	Problem      = corejournal.Problem
	Start        = corejournal.Start
	End          = corejournal.End
	Life         = corejournal.Life
	Pause        = corejournal.Pause
	Command      = corejournal.Command
	Reply        = corejournal.Reply
	Script       = corejournal.Script
	Notification = corejournal.Notification
	Obstacle     = corejournal.Obstacle
	Fault        = corejournal.Fault
	Member       = corejournal.Member
	Remark       = corejournal.Remark
)

// EndedByViolation is the end reason of a run that a violation cut short.
const EndedByViolation = corejournal.EndedByViolation

// The kinds of events. The core's journal says which payload each has.
const (
	Resumed            = corejournal.Resumed
	Advanced           = corejournal.Advanced
	TaskStarted        = corejournal.TaskStarted
	TaskEnded          = corejournal.TaskEnded
	ProcessStarted     = corejournal.ProcessStarted
	ProcessDied        = corejournal.ProcessDied
	ProcessFrozen      = corejournal.ProcessFrozen
	ProcessThawed      = corejournal.ProcessThawed
	ProcessClosing     = corejournal.ProcessClosing
	ProcessClosed      = corejournal.ProcessClosed
	Issued             = corejournal.Issued
	Applied            = corejournal.Applied
	ScriptRan          = corejournal.ScriptRan
	Wrote              = corejournal.Wrote
	Deleted            = corejournal.Deleted
	Expired            = corejournal.Expired
	Answered           = corejournal.Answered
	StreamOpened       = corejournal.StreamOpened
	StreamFailed       = corejournal.StreamFailed
	Notified           = corejournal.Notified
	Withheld           = corejournal.Withheld
	EngineOpened       = corejournal.EngineOpened
	EngineClosing      = corejournal.EngineClosing
	EngineClosed       = corejournal.EngineClosed
	Subscribed         = corejournal.Subscribed
	Unsubscribed       = corejournal.Unsubscribed
	Published          = corejournal.Published
	HandlerStarted     = corejournal.HandlerStarted
	HandlerEnded       = corejournal.HandlerEnded
	HandlerCancelled   = corejournal.HandlerCancelled
	EffectPerformed    = corejournal.EffectPerformed
	EffectForgotten    = corejournal.EffectForgotten
	ErrorReported      = corejournal.ErrorReported
	GuardOpened        = corejournal.GuardOpened
	ExecutionStarted   = corejournal.ExecutionStarted
	ExecutionEnded     = corejournal.ExecutionEnded
	ExecutionCancelled = corejournal.ExecutionCancelled
	FaultStruck        = corejournal.FaultStruck
	RunStarted         = corejournal.RunStarted
	RunEnded           = corejournal.RunEnded
	PrimaryElected     = corejournal.PrimaryElected
	WritesRolledBack   = corejournal.WritesRolledBack
	Called             = corejournal.Called
	Returned           = corejournal.Returned
	Remarked           = corejournal.Remarked
)

// Core returns the same journal as the core's type.
func (j *Journal) Core() *corejournal.Journal { return (*corejournal.Journal)(j) }

// Append adds an event.
func (j *Journal) Append(event Event) { j.Core().Append(event) }

// Next adds an empty event for the caller to fill.
func (j *Journal) Next() *Event { return j.Core().Next() }

// ProcessName returns the name of the process of an event; "database" for zero.
func (j *Journal) ProcessName(process int) string { return j.Core().ProcessName(process) }

// Steps returns the number of the last step.
func (j *Journal) Steps() int { return j.Core().Steps() }

// Ended returns why the run ended, or "" if it has not.
func (j *Journal) Ended() string { return j.Core().Ended() }

// Tasks returns how many tasks there were.
func (j *Journal) Tasks() int { return j.Core().Tasks() }

// Hash is the identity of the run.
func (j *Journal) Hash() string { return j.Core().Hash() }

// AppendLine appends the event in its stable encoding.
func (j *Journal) AppendLine(line []byte, event *Event) []byte {
	return j.Core().AppendLine(line, event)
}

// Line returns the encoded event.
func (j *Journal) Line(event *Event) string { return j.Core().Line(event) }

// Lines returns all encoded events.
func (j *Journal) Lines() []string { return j.Core().Lines() }

// Compare returns the first *Difference from the recorded lines, or nil.
func (j *Journal) Compare(lines []string) error { return j.Core().Compare(slices.Values(lines)) }

// Tell writes a timeline of the events that have a sentence.
func (j *Journal) Tell(out io.Writer, sentence func(*Event) string) error {
	return j.Core().Tell(out, sentence)
}

// Recycle empties the journal, and releases its memory for reuse.
func (j *Journal) Recycle() { j.Core().Recycle() }

// Advance copies a payload into the journal's arena.
func (j *Journal) Advance(data Advance) *Advance { return j.Core().Advance(data) }

// Command copies a payload into the journal's arena.
func (j *Journal) Command(data Command) *Command { return j.Core().Command(data) }

// Reply copies a payload into the journal's arena.
func (j *Journal) Reply(data Reply) *Reply { return j.Core().Reply(data) }

// Write copies a payload into the journal's arena.
func (j *Journal) Write(data Write) *Write { return j.Core().Alloc(data) }

// Clock formats a virtual time in seconds, with milliseconds.
func Clock(d time.Duration) string { return corejournal.Clock(d) }
