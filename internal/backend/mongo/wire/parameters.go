package wire

import (
	"math"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Server parameters. Source: manual, "MongoDB Server Parameters".

// The parameters that can be set.
const (
	transactionLifetime = "transactionLifetimeLimitSeconds"
	ttlSleep            = "ttlMonitorSleepSecs"
)

// parameters returns all parameters, sorted by name. The caller holds the lock.
func (s *Server) parameters() bson.D {
	return bson.D{
		{Key: "authenticationMechanisms", Value: bson.A{}},
		{Key: "enableTestCommands", Value: true},
		{Key: "featureCompatibilityVersion", Value: bson.D{{Key: "version", Value: string(s.nodes[0].model.Version())}}},
		{Key: "minSnapshotHistoryWindowInSeconds", Value: int32(snapshotWindow)},
		{Key: "requireApiVersion", Value: false},
		{Key: transactionLifetime, Value: int32(s.nodes[0].model.TransactionLifetime() / time.Second)},
		{Key: "ttlMonitorEnabled", Value: true},
		{Key: ttlSleep, Value: int32(s.ttlInterval / time.Second)},
	}
}

// parameterNames are the fields that getParameter and setParameter may have.
var parameterNames = []string{
	"allParameters", "authenticationMechanisms", "enableTestCommands", "featureCompatibilityVersion", "minSnapshotHistoryWindowInSeconds",
	"requireApiVersion", transactionLifetime, "ttlMonitorEnabled", ttlSleep,
}

func (r *request) getParameter() (bson.D, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.value(r.name) == "*" {
		return r.parameters(), nil
	}
	reply := slices.DeleteFunc(r.parameters(), func(p bson.E) bool { return !has(r.document, p.Key) })
	if len(reply) == 0 {
		return nil, refuse(codeInvalidOptions, "no option found to get")
	}
	return reply, nil
}

// setParameter sets one parameter and returns its old value. It is refused in a simulation, which
// controls the parameters itself.
func (r *request) setParameter() (bson.D, error) {
	for _, name := range parameterNames {
		switch {
		case !has(r.document, name):
		case name != transactionLifetime && name != ttlSleep, r.connection.env != nil:
			return nil, notImplemented("setting the parameter %q", name)
		default:
			return r.setSeconds(name)
		}
	}
	return nil, refuse(codeInvalidOptions, "no option found to set, use help:true to see options ")
}

func (r *request) setSeconds(name string) (bson.D, error) {
	seconds := r.number64(name)
	if r.err != nil {
		return nil, r.err
	}
	if seconds < 1 || seconds > math.MaxInt32 {
		return nil, refuse(codeBadValue, "Invalid value for parameter %s: %d is not greater than or equal to 1", name, seconds)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	was, _ := find(r.parameters(), name)
	if name == transactionLifetime {
		for _, n := range r.nodes {
			n.model.SetTransactionLifetime(time.Duration(seconds) * time.Second)
		}
	} else if r.ttlInterval = time.Duration(seconds) * time.Second; r.ttlTicker != nil {
		r.ttlTicker.Reset(r.ttlInterval)
	}
	return bson.D{{Key: "was", Value: was}}, nil
}
