// Package released tests that programs and data of earlier releases keep working. testdata has what
// each release stored in real MongoDB, Redis and PostgreSQL servers; testdata/record.sh records it.
package released
