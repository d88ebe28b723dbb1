// Package museum reproduces public bugs of job queues and delivery systems in the simulator. It is
// the harness's own; users want [simtest].
//
// An exhibit reduces a real system to the few commands involved in the bug, in two versions
// (twins): faulty and fixed. Under the exhibit's faults, the faulty twin violates its invariant in
// one run, and the fixed one keeps it for every seed. Without faults even the faulty twin keeps it,
// which is why such bugs survive for years.
//
// The twins are ordinary Go on MongoDB's driver, in simtest worlds, as your code would be. A job is
// a document in the collection "jobs". To try one, or a protocol of your own, copy twin.go and the
// exhibit's file, and pass its build function to simtest.Check. A fixed twin fixes only the
// exhibit's bug: a search may find others.
//
// Each exhibit's file has both twins side by side, selected by the parameter fixed. Its comment
// summarizes the bug report, with our interpretations and stand-ins in parentheses. To add an
// exhibit, write such a file and list it in Exhibits; the tests then cover it.
package museum
