// Package spellings runs the generated twins of applications on the stores that need no further
// driver.
package spellings
