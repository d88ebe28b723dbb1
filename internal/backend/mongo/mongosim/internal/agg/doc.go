// Package agg compiles and runs aggregation stages and projections. It reaches collections only
// through [Database].
package agg
