package rig

// A stall of the machine can cost a worker its lease without any fault, so the rig records it.

import "time"

func (r *Rig) watchStalls() {
	for r.Context.Err() == nil {
		before := time.Now()
		Sleep(r.Context, PollInterval)
		if stall := time.Since(before) - PollInterval; stall > max(PollInterval, r.driver.Lease()/20) {
			r.RecordStall(stall)
		}
	}
}

// RecordStall also takes a stall that the driver has noticed, such as a slow reply.
func (r *Rig) RecordStall(span time.Duration) {
	r.noteStall(span)
	r.allStalls.Add(int64(span))
	r.driver.Stalled(span)
}

func (r *Rig) noteStall(span time.Duration) {
	r.longestStall.Store(max(r.longestStall.Load(), int64(span)))
}

// LongestStall returns the longest since ResetLongestStall.
func (r *Rig) LongestStall() time.Duration { return time.Duration(r.longestStall.Load()) }

// ResetLongestStall forgets the longest stall so far.
func (r *Rig) ResetLongestStall() { r.longestStall.Store(0) }

// AllStalls returns the sum of all stalls.
func (r *Rig) AllStalls() time.Duration { return time.Duration(r.allStalls.Load()) }
