// Package aimed has flaky tests that a search for one failure can get wrong.
package aimed
