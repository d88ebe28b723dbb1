package protocol

import "time"

// What a workload is about to ask of the engine, as it tells the invariants. Each request is a
// remark of the calling task, with JSON as its detail. The invariants compare it with what the
// engine stores and answers, and so need not believe either.

// The texts of those remarks.
const (
	AsksToOpen      = "opens an engine with"              // Opening
	AsksToSubscribe = "subscribes with"                   // Subscribing
	AsksToPublish   = "publishes"                         // Publishing
	HasScheduled    = "has scheduled"                     // Scheduled; after the call has returned nil
	IsSlow          = "takes long for the data of a tick" // Slow
	AsksToOperate   = "operates on"                       // Operating
)

// Opening is a call of Open. Options is engine.Options, whose package imports this one.
type Opening[Options any] struct{ Options Options }

// Subscribing is a call of Subscribe. Options is engine.SubscribeOptions.
type Subscribing[Options any] struct {
	Topic   string
	Options Options
}

// Publishing is a call of Publish or PublishAll.
type Publishing struct {
	Topic    string
	Messages []Message
}

// Message is one event of a publication. Number is the field "number" of its data.
type Message struct {
	Number int
	Key    string `json:",omitempty"`
}

// Operating is an action of an operator. An empty Topic matches every topic of the group.
type Operating struct {
	Group, Topic string
	DryRun       bool `json:",omitempty"`
	IfItFails    bool `json:",omitempty"`
	// The fields of the action's Ref and Filter, if it has them.
	EventID, ErrorContains, OrderingKey string `json:",omitempty"`
	Attempt                             int    `json:",omitempty"`
}

// Slow is a call of a job's function for the data. Its times are virtual.
type Slow struct{ Tick, Until time.Duration }

// Scheduled is a periodic job, which its process stops at a virtual time.
type Scheduled struct {
	Topic        string
	Every, Until time.Duration
}
