package rig

// The environment variables from which a service reads its connection string.

import (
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

// ConnectAdvice says how a program must find MongoDB.
func (r *Rig) ConnectAdvice() string {
	variables := []string{URIVariable}
	if network := r.options.Network; network != nil {
		variables = URIVariables(network.URIVariable)
	}
	return "its connection string is in " + strings.Join(variables, ", ") + "; name another variable with --uri-env NAME"
}
