// Package howto runs the snippets of docs/guide/how-to.md and docs/search.md. It has only tests.
package howto
