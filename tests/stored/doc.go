// Package stored tests that what releases have written still opens whole. testdata has a folder for
// each release, named after its commit, and record.sh adds one. Never edit or regenerate a file.
package stored
