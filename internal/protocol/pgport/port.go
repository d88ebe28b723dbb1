// Package pgport is the interface between package durable and PostgreSQL: transactions that run
// named statements.
//
// In production, durable implements it with pgx. In a simulation, internal/enginetest/pgsim
// implements each statement by name. One contract suite tests both.
package pgport

import (
	"context"
	"errors"
	"fmt"
)

// Statement is one SQL statement. The simulated database identifies it by Name.
type Statement struct {
	Name string
	SQL  string
}

// Isolation is a transaction isolation level. The empty value means the database's default.
type Isolation string

// The isolation levels.
const (
	ReadCommitted  Isolation = "read committed"
	RepeatableRead Isolation = "repeatable read"
	Serializable   Isolation = "serializable"
)

// DB opens transactions, each on its own connection. It is safe for concurrent use; a Tx is not.
type DB interface {
	Begin(ctx context.Context, isolation Isolation) (Tx, error)
}

// Executor runs a statement.
type Executor interface {
	// Exec returns the number of rows affected.
	Exec(ctx context.Context, statement *Statement, args ...any) (rows int64, err error)
}

// Tx is one transaction. After a server error only Rollback succeeds.
type Tx interface {
	Executor
	// Text runs a statement that returns one row and column, and returns the value as text.
	Text(ctx context.Context, statement *Statement, args ...any) (string, error)
	// Commit commits the transaction. After ErrUnknownOutcome it may or may not have committed.
	Commit(ctx context.Context) error
	// Rollback aborts the transaction. After Commit it does nothing.
	Rollback(ctx context.Context) error
}

// ErrUnknownOutcome is wrapped by errors, such as a lost connection, after which the server may or
// may not have applied the request.
var ErrUnknownOutcome = errors.New("outcome unknown")

// The SQLSTATE codes that the protocol distinguishes (PostgreSQL's manual, appendix A).
const (
	SerializationFailure = "40001"
	DeadlockDetected     = "40P01"
	LockNotAvailable     = "55P03"
	InFailedTransaction  = "25P02"
	UniqueViolation      = "23505"
)

// Error is an error returned by the server.
type Error struct {
	Code    string // SQLSTATE
	Message string
	Cause   error // the driver's own error, if there is one
}

func (e *Error) Error() string { return fmt.Sprintf("%s (SQLSTATE %s)", e.Message, e.Code) }

// Unwrap returns the driver's error.
func (e *Error) Unwrap() error { return e.Cause }

// HasCode reports whether err is or wraps an [*Error] with one of the codes.
func HasCode(err error, codes ...string) bool {
	var server *Error
	if !errors.As(err, &server) {
		return false
	}
	for _, code := range codes {
		if server.Code == code {
			return true
		}
	}
	return false
}
