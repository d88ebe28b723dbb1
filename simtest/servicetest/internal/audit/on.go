//go:build fencepost_integration

package audit

// IsOn says that this is a build of Fencepost's own tests.
const IsOn = true
