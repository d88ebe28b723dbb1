// Package stores tests the harness on programs that use Redis and PostgreSQL. Each faulty program
// must be found and replay, and its fixed twin must pass. It is the harness's own; users want
// [simtest].
package stores
