// Package bsonval implements BSON values as MongoDB sees them: canonical form, paths, comparison,
// collation, index keys, arithmetic and size limits.
package bsonval
