// Package reports renders runs for people and for tools. It is the harness's own; users want
// [simtest].
//
//	err := reports.WriteFiles("out", []reports.Result{{Kind: "test", Name: "payments"}})
//
// For people there are a text timeline, a [Page] that shows every step of a run, and the pages of a
// [Sweep] of many runs. For tools there are traces, and a [Result] that [Formats] can write.
package reports
