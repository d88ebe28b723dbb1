// Package edition says which checks a test has. A new check belongs to the next edition, and so
// does a change of the simulation that a correct program can observe. A test that passes thus goes
// on passing until its owner raises the number.
package edition

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"strings"
)

// Edition is a number from 1 to Latest. The zero value has the checks of edition 1.
type Edition int

// Latest is the edition that a new module gets.
const Latest Edition = 3

// Check is a row of a table, or a kind of difference that fails a test. Recorded runs have its
// number, so a new one goes last.
type Check int

// The checks. The zero value stands for all that edition 1 has.
const (
	_ Check = iota
	// Serializable fails each result of two overlapping requests that no order of them has.
	Serializable
	// CopiesAsRivals races a step with its copy as it does with another user.
	CopiesAsRivals
	// SharedValues lets each value of a step be the one that two users share.
	SharedValues
	// NarrowLines keeps a line about a double click from covering two users, and the line for plain
	// repeats from covering a step with an idempotency key.
	NarrowLines
	// RowIDs compares more generated keys by what they refer to: those of a database on a disk, and
	// those of the start if a flow has fixed IDs. That changes the words of a harm, on which the
	// lines of edition 1 rely.
	RowIDs
	// RacingJobs holds work in the background until another goroutine has had its turn.
	RacingJobs
	// TriedPairs races two steps unless a run shows that one needs the other's answer.
	TriedPairs
	// ShortBodies ends the body of a request early.
	ShortBodies
	// Files compares the files that the steps write.
	Files
	// StoreAborts lets a store end a transaction or a connection as it does under load.
	StoreAborts
	// Databases lets CREATE DATABASE succeed in PostgreSQL even if the test names no database. A
	// program of edition 1 may rely on its failure, and on getting the test's schema by any name.
	Databases
	// Refusals fails a refusal in an overlap that no sequential order gives, unless its status asks
	// for a retry.
	Refusals
	// PartsInLogs fails a part of a body in a record that looks like a log, also if the step has
	// noticed the error.
	PartsInLogs
	// FilesByUse compares each file that a step writes and closes, whatever its name and the flags
	// with which it was opened.
	FilesByUse
	// Upserts counts an upsert of MySQL as a write even if it leaves its row as it was. That can
	// rename a finding.
	Upserts
	// PromptRaces also runs a race in the same second as the step before it.
	PromptRaces
	// ReadOnlyFailovers lets a failover leave the open connections to a store read-only.
	ReadOnlyFailovers
	// LastTries judges what a failed step leaves if its client does not try again.
	LastTries
	// DiskFaults gives plain files I/O errors, a full disk, and a power loss after the answer.
	DiskFaults
	// EarlyBackOff lets the client back off after a few tries. A program of edition 2 may rely on
	// each try to renew a login or a lease, and a finding may need many tries.
	EarlyBackOff
)

var since = [...]Edition{
	Serializable:   2,
	CopiesAsRivals: 2,
	SharedValues:   2,
	NarrowLines:    2,
	RowIDs:         2,
	RacingJobs:     2,
	TriedPairs:     2,
	ShortBodies:    2,
	Files:          2,
	StoreAborts:    2,
	Databases:      2,
	Refusals:       3,
	PartsInLogs:    3,
	FilesByUse:     3,
	Upserts:        3,

	PromptRaces:       3,
	ReadOnlyFailovers: 3,
	LastTries:         3,
	DiskFaults:        3,
	EarlyBackOff:      3,
}

// Has reports whether a check counts in the edition.
func (e Edition) Has(c Check) bool { return e >= since[c] }

// Variable overrides the edition of every test.
const Variable = "FENCEPOST_EDITION"

var (
	// Default is the edition of a test that names none. It is set before the tests run.
	Default Edition = 1
	// Flag takes the place of Variable, unless it is "".
	Flag string
)

// Override returns the text of the flag or of the variable, or "".
func Override() string { return cmp.Or(Flag, strings.TrimSpace(os.Getenv(Variable))) }

// Of returns the edition of a test whose option has a number, or 0.
func Of(option int) (Edition, error) {
	own := cmp.Or(Edition(option), Default)
	if own < 1 || own > Latest {
		return 0, fmt.Errorf("Options.Edition or SetEdition: %d; must be from 1 to %d, the latest edition of this release", own, Latest)
	}
	text := Override()
	number, _ := strconv.Atoi(text) // 0 is refused below
	switch {
	case text == "":
		return own, nil
	case strings.EqualFold(text, "latest"):
		return Latest, nil
	case number < 1 || Edition(number) > Latest:
		return 0, fmt.Errorf("%s or -simtest.edition: %.40q; must be from 1 to %d, or latest", Variable, text, Latest)
	}
	return Edition(number), nil
}

// Notice is the line of a passing test. It is "" for the latest edition.
func (e Edition) Notice() string {
	if e >= Latest {
		return ""
	}
	const format = "This test has edition %d. Edition %d checks more: try it with %s=%[2]d, and keep it with Options.Edition."
	return fmt.Sprintf(format, max(e, 1), Latest, Variable)
}
