// Package search tests that a pass means what it says, that more time only finds more, and that a
// generated workload finds and shrinks its bugs.
package search
