package store

import (
	"errors"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Parts splits a batch into one command for each document to insert, or for each statement. A
// server applies each part atomically, and other clients' commands may run between them. A command
// without documents or statements has no parts.
func (c Command) Parts() []Command {
	whole := c
	whole.Documents, whole.Statements = nil, nil
	var parts []Command
	for _, document := range c.Documents {
		part := whole
		part.Documents = []bson.D{document}
		parts = append(parts, part)
	}
	for _, s := range c.Statements {
		part := whole
		part.Filter, part.Update, part.Pipeline, part.Upsert, part.Multi = s.Filter, s.Update, s.Pipeline, s.Upsert, s.Multi
		parts = append(parts, part)
	}
	return parts
}

// Gather runs the parts of a command and merges their replies and errors, as a server does. It
// stops at the first part that fails, unless the command is unordered, and at any error that is not
// an *Error. A command without parts is run as it is.
func (c Command) Gather(run func(part Command) (Reply, error)) (Reply, error) {
	if len(c.Documents) == 0 && len(c.Statements) == 0 {
		return run(c)
	}
	var sum Reply
	if len(c.Statements) > 0 {
		sum.Upserts = make([]any, len(c.Statements))
	}
	var failures []*Error
	for i, part := range c.Parts() {
		reply, err := run(part)
		sum.Inserted += reply.Inserted
		sum.Matched += reply.Matched
		sum.Modified += reply.Modified
		if reply.Time.After(sum.Time) {
			sum.Time = reply.Time
		}
		if sum.Upserts != nil {
			sum.Upserts[i] = reply.Upserted
		}
		var failure *Error
		switch {
		case err == nil:
			continue
		case !errors.As(err, &failure):
			return sum, err
		}
		failure.Index = i
		failures = append(failures, failure)
		if !c.Unordered {
			break
		}
	}
	if len(failures) == 0 {
		return sum, nil
	}
	return sum, Join(failures)
}

// Join returns the first of a command's errors, with the rest in Others. failures must not be
// empty.
func Join(failures []*Error) *Error {
	first := failures[0]
	first.Others = failures[1:]
	return first
}
