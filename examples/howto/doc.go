// Package howto runs the snippets of the guide and of docs/faults.md. It has only tests.
package howto
