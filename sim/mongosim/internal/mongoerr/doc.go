// Package mongoerr has MongoDB's error codes, and makes the errors that the model answers with.
package mongoerr
