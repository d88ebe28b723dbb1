// Package howto runs the snippets of docs/how-to.md and docs/search.md. It has only tests.
package howto
