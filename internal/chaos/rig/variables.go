package rig

// The environment variables from which a service reads its connection string.

import (
	"cmp"
	"os"
	"slices"
	"strings"
)

// URIVariable is the environment variable that every process gets its connection string in.
const URIVariable = "FENCEPOST_MONGODB_URI"

// usualVariables are those of hosting providers, Spring Boot and Quarkus.
var usualVariables = []string{
	"MONGODB_URI", "MONGODB_URL", "MONGO_URI", "MONGO_URL",
	"SPRING_MONGODB_URI", "SPRING_DATA_MONGODB_URI", "QUARKUS_MONGODB_CONNECTION_STRING",
}

// URIVariables returns the variables that get the connection string, given the one that the user
// has named, if any. An inherited value may name a production server, so each is overwritten.
func URIVariables(named string) []string {
	if named != "" {
		return slices.Compact([]string{URIVariable, named})
	}
	all := append([]string{URIVariable}, usualVariables...)
	if strings.HasPrefix(os.Getenv("DATABASE_URL"), "mongodb") { // it is usually for another kind of database
		all = append(all, "DATABASE_URL")
	}
	return all
}

// StoreNames names the servers that the programs are expected to use.
func (r *Rig) StoreNames() string {
	var names []string
	for _, store := range r.options.Stores {
		names = append(names, store.Name())
	}
	return cmp.Or(strings.Join(names, " or "), "MongoDB")
}

// ConnectAdvice says how a program must find those servers.
func (r *Rig) ConnectAdvice() string {
	var advice []string
	for _, store := range r.options.Stores {
		advice = append(advice, store.advice())
	}
	return cmp.Or(strings.Join(advice, "; "), r.mongoAdvice())
}

func (s *Store) advice() string {
	return "the connection string of " + s.Name() + " is in " + strings.Join(s.Variables, ", ")
}

func (r *Rig) mongoAdvice() string {
	variables := []string{URIVariable}
	if network := r.options.Network; network != nil {
		variables = URIVariables(network.URIVariable)
	}
	return "its connection string is in " + strings.Join(variables, ", ") + "; name another variable with --uri-env NAME, " +
		"or another store with --redis-env or --postgres-env"
}
