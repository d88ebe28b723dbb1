// Package mongosession reads the state of a session in any version of MongoDB's driver.
package mongosession

import (
	"reflect"

	"go.mongodb.org/mongo-driver/v2/mongo"
)

type transactional interface{ TransactionRunning() bool }

// InTransaction reports whether the session has an open transaction.
func InTransaction(session *mongo.Session) bool {
	if s, ok := any(session).(transactional); ok {
		return s.TransactionRunning()
	}
	// Up to version 2.5, only a private field has the method.
	inner := reflect.ValueOf(session).Elem().FieldByName("clientSession")
	return reflect.NewAt(inner.Type().Elem(), inner.UnsafePointer()).Interface().(transactional).TransactionRunning()
}
