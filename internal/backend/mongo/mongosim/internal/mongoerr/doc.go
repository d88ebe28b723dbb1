// Package mongoerr defines MongoDB's error codes and builds the errors that the model returns.
package mongoerr
