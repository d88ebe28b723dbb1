// Package updates applies update operators, replacements and update pipelines to one document, and
// describes the result for change events.
package updates
