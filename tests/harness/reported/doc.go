// Package reported holds fifteen public bugs, selected by a fixed rule before any was run, each as
// a faulty and a fixed twin. They measure what the default search finds at the first try.
package reported
