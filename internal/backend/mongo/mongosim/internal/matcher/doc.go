// Package matcher compiles query filters and $jsonSchema, matches documents, and derives the bounds
// of index scans.
package matcher
