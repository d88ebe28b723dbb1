// Package expr compiles and evaluates aggregation expressions and accumulators.
package expr
